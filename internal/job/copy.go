package job

// CopyName is the lease that a copy holds in its target. Its note marks that store as incomplete,
// until the copy has verified all records. The note is a checkpoint, so each release can forget it.
const CopyName = "simba.copy"
