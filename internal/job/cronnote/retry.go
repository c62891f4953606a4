package cronnote

// RetryLabel replaces the operator in a request that repeats a tick of a line.
const RetryLabel = "simba.retry"
