# Helpers of the scripts. A script runs in an empty folder, with its version of simba in PATH.
# It waits only for conditions, so the speed of the machine does not change its results.
set -u
exec 3>measures

# measure NAME VALUE reports a result.
measure() {
	echo "$1=$2" >&3
	echo "$1: $2" # for -story
}

# await FILE waits until a file exists.
await() { until [ -e "$1" ]; do sleep 0.02; done; }

# stop JOB ends a process of simba, and returns its exit code.
stop() {
	kill "$1"
	wait "$1"
}

# call NAME ARG... measures "simba ARG...".
call() {
	simba "${@:2}" 2>log
	measure "exit code: $1" $?
	measure "warnings: $1" "$(wc -l <log)"
	cat log
}

# shown NAME PATTERN ARG... measures how many lines of "simba jobs --json ARG..." match.
shown() { measure "jobs shown: $1" "$(simba jobs --json "${@:3}" | grep -c "$2")"; }

# left is like shown, for lines that should be gone.
left() { measure "jobs left: $1" "$(simba jobs --json "${@:3}" | grep -c "$2")"; }

# serve ARG... starts a simba that notices requests quickly, and sets $server.
serve() {
	simba --lease 4s --renew-interval 200ms "$@" &
	server=$!
}

# served COMMAND... waits until a command succeeds. It ends the script if the server has ended, as
# that of a release without one of its flags does.
served() {
	until "$@"; do
		kill -0 "$server" || exit 0
		sleep 0.2
	done
}

# has PATTERN NAME reports whether the JSON of a job matches.
has() { simba jobs --json "$2" 2>/dev/null | grep -q "$1"; }
