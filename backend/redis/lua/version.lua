-- Returns an error if this client must not use the namespace.
return check_format()
