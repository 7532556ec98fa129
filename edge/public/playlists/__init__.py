"""What the phases `admit` and `edit` share: the start of a session, and how tokens and nodes get into links."""
