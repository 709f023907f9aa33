# The limits of a new board, for Argo CD and 'helm template', which cannot see that a board is new.
board:
  budget: 10%
  servers_wait: 1d
