"""Maintenance notifications, which only servers with the directive `maint-notifications` import."""
