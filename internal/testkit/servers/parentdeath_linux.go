package servers

import "syscall"

// killWithParent makes the kernel kill the server when the test process dies. With its own stop
// signal, PostgreSQL removes its shared memory first.
func killWithParent(attr *syscall.SysProcAttr, by syscall.Signal) { attr.Pdeathsig = by }
