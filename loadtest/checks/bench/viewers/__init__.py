"""`serve.viewers`: what viewers cost who behave as players do, and how many of them a node carries."""
