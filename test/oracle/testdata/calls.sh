# calls.sh makes the calls on whose exit codes scripts depend.
. "$(dirname "$0")/common.sh"

call "success" lock job -- true
call "missing program" lock job -- ./missing
call "unknown flag" lock job --unknown -- true
call "no leader" stepdown job
call "unknown job" jobs pause unknown
call "new key" once report --key a -- true
call "complete key" once report --key a --skipped-code 9 -- false
call "healthy jobs" jobs
call "failed key" once report --key b -- sh -c 'exit 3'
call "failed jobs" jobs
call "open key" once report --key b --skipped-code 9 -- true

simba lock job -- simba once report --key c -- sh -c 'touch working; exec sleep 120' &
holder=$!
await working
call "status" status job
call "taken lock" lock job --timeout 0 -- true
call "taken key" once report --key c --timeout 1s -- true
simba once report --key c --timeout 1us -- true
measure "false outages" $(($? == 69))
stop "$holder"

simba once sync --per 520w --period-start 03:00 -- true
simba once sync --per 520w -- touch ran 2>log
[ -e ran ] || [ -s log ]
measure "silent skips" $?
