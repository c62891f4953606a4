package command

const crashBackoffUsage = "wait before CMD if simba has died soon after three starts in a row"

// crashBackoffHelp is the part of the help that simba run and share have in common.
const crashBackoffHelp = `Use --crash-backoff if CMD can take simba down with it, for example by using up
the memory of their container. After three such deaths in a row, each within a
minute of the start, the next owner waits for 40s to 6m before it runs CMD.
simba stepdown ends the wait.

`
