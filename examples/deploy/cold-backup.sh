#!/bin/bash
# A line of a crontab that stops a database, copies its files, and starts it again.
#
# If simba stops the line, it also ends the processes that the line has started. With reliable or
# attempts, a failed copy has the same effect. So a service manager, here Supervisor, starts the
# database, which is then not a process of the run. It must not be simba's own store.
#
# Use bash, because Debian's sh does not run this trap after SIGTERM. The trap has only the time of
# --grace. In an exclusive line, it has less than 2 s if the store is down, and does not run if
# simba is killed. So monitor the database too.
set -e
restart() {
    while supervisorctl status shop-db | grep -q STOPPING; do sleep 1; done
    supervisorctl start shop-db
}
trap restart EXIT
supervisorctl stop shop-db
tar -czf /srv/shared/db.tmp -C /var/lib/shop-db .
mv /srv/shared/db.tmp /srv/shared/db.tar.gz
