"""Brings what an earlier release has stored into today's form.

`steps` has all that follows from a record alone. What needs a verdict, the disk or a higher layer
is in that layer's own module `migrations`. No other code names a release.
"""
