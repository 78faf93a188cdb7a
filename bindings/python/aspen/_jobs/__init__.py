"""Jobs, schedules, hooks and workflows."""
