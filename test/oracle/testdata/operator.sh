# operator.sh ARG... gives each command of operators to the job shop.job of "simba ARG...".
# operator.sh cron MODE OPTIONS does so for a line of a crontab. A refusal is a result too.
. "$(dirname "$0")/common.sh"
job=shop.job lease=shop.job server=

# await_rows waits until a group and its partition are both listed, which takes some renewals. The
# wait has a limit, because a release that lacks a row must get a result too.
await_rows() {
	for _ in {1..25}; do
		has '"kind": "group"' $job && has '"kind": "partition"' $job && return
		sleep 0.2
	done
}

case $1 in
once)
	simba "$@" -- true
	;;
run | share)
	serve "$@" -- sh -c 'touch working; exec sleep 120'
	served test -e working
	if [ "$1" = share ]; then
		lease=$job:0
		await_rows
	fi
	;;
schedule)
	serve "$@" -- true
	served has '"last_success"' $job
	;;
cron)
	printf '# simba: name=job %s\n@every 2s true\n' "$3" >crontab
	chmod 644 crontab
	serve cron --name shop $2 crontab
	served has '"last_success"' $job
	;;
esac

# try ARG... measures "simba ARG...".
try() { call "$*" "$@"; }

# A command for the leader fails during a handover.
await_leader() { [ -z "$server" ] || served has '"leader": "[^"]' $lease; }

# The doctor waits for two seconds, so it runs during the other commands.
simba doctor --json >findings 2>doctor.log &
doctor=$!

shown "of the store" '"name"'
shown "by name" '"name"' $job
try jobs $job --attention
try status
try status $job --json
simba watch $job --json >watched &
until [ -s watched ] || ! kill -0 $!; do sleep 0.05; done
stop $!
measure "exit code: watch" $?

tick=2020-01-01T00:00:00Z
try jobs run $lease
try jobs run $lease --tick last --wait
try jobs run $lease --tick $tick --wait --json
try jobs cancel $lease
try jobs cancel $lease --tick $tick --json
try jobs cancel $lease --request 1

try jobs pause $job --for 1h --reason repair --json
shown "paused" '"repair"' $job
call "run while paused" jobs run $lease
try jobs resume $job --skip-missed --json
try jobs pause $job
try jobs resume $job
left "paused after resume" '"since"' $job
# A single job is no set. crontab.sh has the calls with --all that succeed.
try jobs pause $job --all
try jobs resume $job --all

wait $doctor
measure "exit code: doctor" $?
measure "warnings: doctor" "$(wc -l <doctor.log)"
measure "work done: doctor" "$(grep -c '"rights"' findings)"

await_leader
try checkpoint save --name $lease 1200
try checkpoint load --name $lease --json
measure "work done: checkpoint" "$(simba checkpoint load --name $lease | grep -c 1200)"
await_leader
try stepdown $lease --for 100ms --json
await_leader
try stepdown $lease --for 100ms --now
await_leader
try free $lease --yes
await_leader
try free $lease --yes --now

[ -z "$server" ] || stop "$server"
try migrate --dry-run --json --timeout 1m
try migrate --print
try migrate --print --no-transaction
try migrate --store sqlite:backup.db
# Releases before v0.9 have no copy, so its exit code may improve.
simba copy --to sqlite:backup.db --dry-run --last-token 1 && simba copy --to sqlite:backup.db --json
measure "work done: copy" $(($? == 0))
measure "work done: copied jobs" "$(simba jobs --json --store sqlite:backup.db | grep -c '"name"')"
try jobs forget $job --key k --yes
try jobs forget $job --yes --json
left "after forget" '"name"'
