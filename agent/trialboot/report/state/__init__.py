"""The keys of the state, and the questions that screens and metrics ask of it."""
