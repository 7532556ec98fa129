"""`serve.viewers`: what viewers cost who behave as players do."""
