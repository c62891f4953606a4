-- The tables. A migration creates each object that the database lacks, so changes are additive. Each
-- object is one statement, because MySQL cannot roll back a migration that fails half-way.
--
-- A lease is held if it was not released and its session has a row whose expires_at has not passed. So
-- closing a session changes one row, however many leases it has.
--
-- Times are microseconds since 1970. The connections use the time zone UTC.

-- object: table simba_version
CREATE TABLE simba_version (version INT NOT NULL PRIMARY KEY) ENGINE = InnoDB

-- object: table simba_session
CREATE TABLE simba_session (
	id         {{id_type}} NOT NULL PRIMARY KEY,
	label      MEDIUMTEXT CHARACTER SET utf8mb4 NOT NULL,
	lease      BIGINT NOT NULL,
	expires_at BIGINT NOT NULL
) ENGINE = InnoDB

-- object: table simba_lease
CREATE TABLE simba_lease (
	name    {{name_type}} NOT NULL PRIMARY KEY,
	session {{id_type}},
	token   BIGINT NOT NULL -- the last fencing token of the name
) ENGINE = InnoDB

-- object: index simba_lease.held
ALTER TABLE simba_lease ADD KEY held (session)

-- object: column simba_lease.released
-- A release does not change the column session, because that would change an index.
ALTER TABLE simba_lease ADD COLUMN released BOOLEAN NOT NULL DEFAULT FALSE

-- object: column simba_lease.queued
-- simba_queue has rows of this name.
ALTER TABLE simba_lease ADD COLUMN queued BOOLEAN NOT NULL DEFAULT FALSE

-- object: constraint simba_token
ALTER TABLE simba_lease ADD CONSTRAINT simba_token CHECK (token < 9007199254740992)

-- object: table simba_note
CREATE TABLE simba_note (
	name    {{name_type}} NOT NULL PRIMARY KEY,
	version BIGINT NOT NULL,
	note    BLOB NOT NULL -- in UTF-8
) ENGINE = InnoDB

-- object: table simba_queue
CREATE TABLE simba_queue (
	name    {{name_type}} NOT NULL,
	place   BIGINT NOT NULL, -- the session with the lowest one is the next owner
	session {{id_type}} NOT NULL,
	PRIMARY KEY (name, place)
) ENGINE = InnoDB

-- object: index simba_queue.session
ALTER TABLE simba_queue ADD UNIQUE KEY session (session, name)

-- object: table simba_floor
-- It has one row. No row that was deleted from simba_lease had a greater token.
CREATE TABLE simba_floor (
	id    INT NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL,
	swept {{name_type}} NOT NULL -- simba_sweep continues after this name
) ENGINE = InnoDB

-- object: row of simba_floor
INSERT IGNORE INTO simba_floor SELECT 1, COALESCE(MAX(token), 0), '' FROM simba_lease

-- object: table simba_sweep_pause
-- It has at most one row.
CREATE TABLE simba_sweep_pause (
	id    INT NOT NULL PRIMARY KEY,
	calls BIGINT NOT NULL -- how many of the next calls of simba_sweep do nothing
) ENGINE = InnoDB

-- object: table simba_timed_note
-- The notes that have a lifetime or were deleted. Older programs write only simba_note, so a row there
-- hides the row of the same name here.
CREATE TABLE simba_timed_note (
	name       {{name_type}} NOT NULL PRIMARY KEY,
	version    BIGINT NOT NULL,
	note       BLOB NOT NULL, -- in UTF-8
	expires_at BIGINT NOT NULL -- 0 if the note was deleted
) ENGINE = InnoDB

-- object: index simba_timed_note.expiry
ALTER TABLE simba_timed_note ADD KEY expiry (expires_at)

-- object: table simba_origin
-- It has one row, by which clients notice a failover or a restore; see withhold.go.
CREATE TABLE simba_origin (
	id          INT NOT NULL PRIMARY KEY,
	server_id   BIGINT NOT NULL, -- of the last primary
	synchronous BOOLEAN NOT NULL, -- only v0.17 uses it
	lost_at     BIGINT NOT NULL -- when a client first found a replica promoted or a dump restored, or 0
) ENGINE = InnoDB

-- object: row of simba_origin
INSERT IGNORE INTO simba_origin (id, server_id, synchronous, lost_at) VALUES (1, @@global.server_id, FALSE, 0)

-- object: column simba_origin.marker
-- A dump rounds this value.
ALTER TABLE simba_origin ADD COLUMN marker FLOAT NOT NULL DEFAULT {{marker}}

-- object: table simba_rate_tally
-- The keys of rate limits; see counts.sql.
CREATE TABLE simba_rate_tally (
	name      {{key_type}} NOT NULL PRIMARY KEY,
	used      BIGINT NOT NULL, -- the calls that the key had not regained at since
	since     BIGINT NOT NULL,
	forget_at BIGINT NOT NULL,
	remove_at BIGINT NOT NULL, -- later than forget_at; it rarely changes, because it has an index
	writer    BIGINT NOT NULL, -- the random number of the last call that has written the row
	counted   BIGINT NOT NULL -- by that call
) ENGINE = InnoDB

-- object: index simba_rate_tally.removal
ALTER TABLE simba_rate_tally ADD KEY removal (remove_at)
