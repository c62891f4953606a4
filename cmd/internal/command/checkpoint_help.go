package command

import "github.com/spf13/cobra"

const checkpointHelp = `Load or save a checkpoint: up to 700 bytes that the next holder of a name can
read.

Within CMD, load and save use the lease under which CMD runs. They ask the simba
process that has started CMD, and need no --store. With --name, they work from
anywhere. list and restore show and set all partitions of a group.

` + refusedCheckpointHelp

const refusedCheckpointHelp = `A server that loses records in a crash refuses checkpoints. Within CMD, the call
then does not return: simba kills CMD without a grace, so that it cannot repeat
its work, and the run fails with 69. simba run and simba share then exit,
whatever their --policy, and a schedule or crontab continues. With
simba cron --failover, only an exclusive line has a checkpoint.`

const checkpointExamples = `  offset=$(simba checkpoint load) || exit
  simba checkpoint save "$offset" || exit
  simba checkpoint save --name orders:3 1200
  simba checkpoint list orders --json >offsets.json
  simba checkpoint restore offsets.json`

const checkpointLoadHelp = `Print a checkpoint exactly as it was saved, or nothing if there is none.

Within CMD, it is that of the lease under which CMD runs, and no --store is
needed. With --name, call it from anywhere; it does not disturb the holder.

The exit code is 76 if the term has ended, and 69 if the store has not answered.

` + refusedCheckpointHelp

const checkpointSaveHelp = `Save VALUE as a checkpoint: up to 700 bytes that the next holder of the name can
read.

Without VALUE, it reads standard input, which must not be empty. save '' clears
the checkpoint. If VALUE can be -- or a flag of simba, such as --id, write
save -- VALUE.

Within CMD, it saves under the lease of CMD, and no --store is needed. With
--name, call it from anywhere. The leader then steps down first, so that it
cannot overwrite the value, and the task starts again from there.

The exit code is 68 if the holder does not obey, 76 if the term has ended, and
69 if the store has not confirmed the call. After 69 the value may be saved.

` + refusedCheckpointHelp

const checkpointListHelp = `Print the checkpoints of all partitions of GROUP, without disturbing the owners.

--json prints the file for simba checkpoint restore: an array of objects with
the fields name and value. An empty value means no checkpoint. A value that is
not UTF-8 is in the field base64 instead.

The exit code is 66 if the store has no such group.`

const checkpointRestoreHelp = `Save the checkpoints in FILE, so that the partitions of a group start again from
there. FILE has the output of simba checkpoint list GROUP --json, or a part of
it; - is standard input.

It asks the owners of those partitions to step down, all at the same time, and
names each partition that it could not set. A file with a mistake changes
nothing. A task that does not load its checkpoint is not rewound. Each partition
starts again when its value is saved, so pause the group first if all must start
together.

The store knows a group from its first start. Before that, set each value with
simba checkpoint save --name GROUP:NUMBER VALUE.

--json prints an array of objects with the fields name, saved and error.

The exit code is 64 for a wrong file, 66 if the store has no such group, 68 if
an owner does not obey, and 69 if the store has not confirmed a value. After 69
that value may be saved.`

// checkpointSubcommands returns the commands of simba checkpoint, with only their help.
func checkpointSubcommands() []*cobra.Command {
	return []*cobra.Command{{
		Use:               "load",
		Short:             "Print a checkpoint",
		Long:              checkpointLoadHelp,
		Example:           "  offset=$(simba checkpoint load) || exit\n  simba checkpoint load --name orders:3",
		ValidArgsFunction: cobra.NoFileCompletions,
	}, {
		Use:               "save [VALUE]",
		Short:             "Save a checkpoint",
		Long:              checkpointSaveHelp,
		Example:           "  simba checkpoint save \"$offset\" || exit\n  simba checkpoint save --name orders:3 1200",
		ValidArgsFunction: cobra.NoFileCompletions,
	}, {
		Use:               "list GROUP",
		Short:             "Print the checkpoints of a group",
		Long:              checkpointListHelp,
		Example:           "  simba checkpoint list orders\n  simba checkpoint list orders --json >offsets.json",
		ValidArgsFunction: cobra.NoFileCompletions,
	}, {
		Use:     "restore FILE",
		Short:   "Set the checkpoints of a group from a file",
		Long:    checkpointRestoreHelp,
		Example: "  simba checkpoint list orders --json >offsets.json\n  simba checkpoint restore offsets.json",
	}}
}
