"""Notifications: passes the events of a trial to the operator's programs."""
