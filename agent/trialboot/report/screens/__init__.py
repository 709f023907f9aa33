"""The screens of `status`, `next` and `why`."""
