"""The style sheet of a trial's page: light and dark, for screens and for paper."""

from typing import Final

STYLE: Final = """
:root {
  color-scheme: light dark;
  --paper: #fff; --ink: #1f2328; --soft: #59636e; --line: #d1d9e0;
  --good: #1a7f37; --bad: #cf222e; --open: #9a6700; --on-tone: #fff;
}
@media (prefers-color-scheme: dark) {
  :root {
    --paper: #0d1117; --ink: #e6edf3; --soft: #9198a1; --line: #3d444d;
    --good: #3fb950; --bad: #ff7b72; --open: #d29922; --on-tone: #0d1117;
  }
}
@media print {
  :root {
    color-scheme: light;
    --paper: #fff; --ink: #000; --soft: #444; --line: #999;
    --good: #1a7f37; --bad: #cf222e; --open: #9a6700; --on-tone: #fff;
  }
  rect { print-color-adjust: exact; -webkit-print-color-adjust: exact }
  h2, h3 { break-after: avoid }
  li, tr, svg { break-inside: avoid }
}
body {
  margin: 0; background: var(--paper); color: var(--ink); font: 16px/1.5 system-ui, sans-serif;
}
main { max-width: 50rem; margin: 0 auto; padding: 1.5rem 1rem; overflow-wrap: anywhere }
h1 { font-size: 1.5rem; line-height: 1.3; margin: 0 0 1rem }
h2 {
  font-size: 1.15rem; margin: 2rem 0 .75rem; padding-bottom: .25rem;
  border-bottom: 1px solid var(--line);
}
h3 { font-size: 1rem; margin: 1rem 0 .25rem }
p, ul, ol { margin: .25rem 0 }
ul, ol { padding-left: 1.75rem }
.lead { padding: .5rem .75rem; border-left: 4px solid }
.lead.good { border-color: var(--good) }
.lead.bad { border-color: var(--bad) }
.lead.open { border-color: var(--open) }
svg { display: block; margin-bottom: .75rem }
svg text { font-size: 13px; fill: var(--ink) }
svg .good { fill: var(--good) }
svg .bad { fill: var(--bad) }
svg .open { fill: var(--open) }
svg .number { font-weight: 600; fill: var(--on-tone); text-anchor: middle }
time, footer { color: var(--soft); font-variant-numeric: tabular-nums }
.raw { font: 13px/1.5 ui-monospace, monospace; white-space: pre-wrap }
table { border-collapse: collapse; width: 100%; font-size: .9rem }
th, td {
  text-align: left; vertical-align: top; padding: .35rem .5rem;
  border-bottom: 1px solid var(--line);
}
th[scope=row] { color: var(--soft); font-weight: 400; white-space: nowrap }
@media (max-width: 30rem) {
  table { font-size: .8rem }
  th, td { padding: .35rem .2rem }
}
footer { margin-top: 2rem; font-size: .85rem }
"""
