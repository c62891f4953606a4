-- The procedures. A migration replaces each one that differs. Older programs keep calling them, so their
-- arguments and results never change: add a procedure instead, and raise the revision in schema.go.
--
-- They need connections with READ COMMITTED, where each statement sees what was committed before it.
--
-- The Go package replaces the texts in double braces; see placeholders in schema.go.
--
-- A session has ended if it has no row. A lease is vacant if it was released, or if its column session is NULL or names
-- a session that has ended. A call that finds an expired session ends it before it does anything else with the session's leases.
--
-- Transactions lock the rows of leases in the order of names, and the queue of a name only after its lease. They find
-- the rows to lock by primary keys. No transaction waits for the row of a session while it has locked a lease. This
-- makes deadlocks rare. A query inside SET or IF would lock the rows that it reads, so there are none.
--
-- A procedure that has waited for several locks fails if the timeout has passed since it began, because the Go package
-- promises that a call writes nothing later than that.
--
-- Lists of names have a comma after each name.
--
-- simba_pass_on gives a vacant lease to the first waiting session that is alive. If there is none, the lease is free.
-- The caller commits.
CREATE PROCEDURE simba_pass_on(p_name {{name_type}}) COMMENT 'Simba revision 6' SQL SECURITY INVOKER
BEGIN
	DECLARE v_owner, v_next {{id_type}};
	DECLARE v_place BIGINT;
	DECLARE v_deleted BIGINT DEFAULT 0; -- places begin at 1
	DECLARE v_held BOOLEAN;

	SELECT IF(released, NULL, session) INTO v_owner FROM simba_lease WHERE name = p_name FOR UPDATE;
	SELECT COUNT(*) INTO v_held FROM simba_session WHERE id = v_owner;
	IF NOT v_held THEN
		SELECT q.place, q.session INTO v_place, v_next
		FROM simba_queue q FORCE INDEX (PRIMARY) STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = q.session
		WHERE q.name = p_name AND s.expires_at > {{now}} ORDER BY q.place LIMIT 1;
		REPEAT -- one row at a time, because a range would also lock the first row of the next name
			SELECT MIN(place) INTO v_deleted FROM simba_queue
			WHERE name = p_name AND place > v_deleted AND (v_place IS NULL OR place <= v_place);
			DELETE FROM simba_queue WHERE name = p_name AND place = v_deleted;
		UNTIL v_deleted IS NULL OR v_deleted = v_place END REPEAT;
		UPDATE simba_lease
		SET session = COALESCE(v_next, session), released = v_next IS NULL,
			token = IF(v_next IS NULL, token, GREATEST(token + 1, {{now}})),
			queued = EXISTS (SELECT 1 FROM simba_queue WHERE name = p_name)
		WHERE name = p_name;
	END IF;
END
//
-- simba_end ends a session: in every case, or only if it has expired. It passes on the leases for which other sessions
-- wait, 100 in a transaction. The others are vacant without a change.
--
-- It must not outlast its call, which has a third of a lease duration by default. So it stops after
-- half of that time. For an expired session it stops after one transaction, because the caller has
-- other work. The waiting sessions find the remaining leases vacant, and their attempts pass them on.
CREATE PROCEDURE simba_end(p_id {{id_type}}, p_only_expired BOOLEAN) COMMENT 'Simba revision 5' SQL SECURITY INVOKER
ending: BEGIN
	DECLARE v_name {{name_type}} DEFAULT '';
	DECLARE v_names TEXT CHARACTER SET ascii;
	DECLARE v_places LONGTEXT CHARACTER SET utf8mb4;
	DECLARE v_count INT;
	DECLARE v_until BIGINT DEFAULT 0;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	IF NOT p_only_expired THEN
		SELECT {{now}} + LEAST(lease DIV 3, {{timeout}}) DIV 2 INTO v_until FROM simba_session WHERE id = p_id;
	END IF;
	START TRANSACTION;
	DELETE FROM simba_session WHERE id = p_id AND (NOT p_only_expired OR expires_at <= {{now}});
	IF ROW_COUNT() = 0 AND p_only_expired THEN -- a repeated close continues one that has failed
		COMMIT;
		LEAVE ending;
	END IF;
	passing: LOOP
		SELECT CONCAT(GROUP_CONCAT(name ORDER BY name), ','), COUNT(*) INTO v_names, v_count FROM (
			SELECT name FROM simba_lease FORCE INDEX (held)
			WHERE session = p_id AND name > v_name AND queued AND NOT released ORDER BY name LIMIT 100
		) part;
		WHILE v_names <> '' DO
			SET v_name = SUBSTRING_INDEX(v_names, ',', 1);
			SET v_names = SUBSTRING(v_names, LENGTH(v_name) + 2);
			CALL simba_pass_on(v_name);
		END WHILE;
		COMMIT;
		IF v_count < 100 OR {{now}} > v_until THEN
			LEAVE passing;
		END IF;
		START TRANSACTION;
	END LOOP;

	SET v_name = '';
	REPEAT
		SELECT CONCAT('[', GROUP_CONCAT('["', name, '",', place, ']' ORDER BY name), ']'), MAX(name), COUNT(*)
		INTO v_places, v_name, v_count FROM (
			SELECT name, place FROM simba_queue FORCE INDEX (session)
			WHERE session = p_id AND name > v_name ORDER BY name LIMIT 500
		) part;
		IF v_count > 0 THEN
			DELETE q FROM JSON_TABLE(v_places, {{place_list}}) n
				STRAIGHT_JOIN simba_queue q FORCE INDEX (PRIMARY) ON q.name = n.name AND q.place = n.place
			WHERE q.session = p_id;
		END IF;
	UNTIL v_count < 500 END REPEAT;
END
//
-- simba_open creates a session. It also ends some expired sessions: those whose leases no client wants would otherwise
-- stay in the table. It looks at the 64 ids after the new one, continues with the first id after the last, and skips rows
-- that are locked. Ids are random, so these are a random sample.
-- A repeated call with the same id, after an answer was lost, changes nothing.
CREATE PROCEDURE simba_open(p_id {{id_type}}, p_lease BIGINT, p_label MEDIUMTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	DECLARE v_id {{id_type}};
	DECLARE v_expired TEXT CHARACTER SET ascii;
	DECLARE v_unlocked BOOLEAN;

	{{check_writable}};
	INSERT INTO simba_session (id, label, lease, expires_at)
	VALUES (p_id, p_label, p_lease, {{now}} + p_lease)
	ON DUPLICATE KEY UPDATE id = p_id;

	SELECT CONCAT(GROUP_CONCAT(id), ',') INTO v_expired FROM (
		(SELECT id, expires_at FROM simba_session WHERE id > p_id ORDER BY id LIMIT 64)
		UNION ALL (SELECT id, expires_at FROM simba_session WHERE id < p_id ORDER BY id LIMIT 64) LIMIT 64
	) s WHERE expires_at <= {{now}};
	WHILE v_expired <> '' DO
		SET v_id = SUBSTRING_INDEX(v_expired, ',', 1);
		SET v_expired = SUBSTRING(v_expired, LENGTH(v_id) + 2);
		SELECT COUNT(*) INTO v_unlocked FROM simba_session WHERE id = v_id FOR UPDATE SKIP LOCKED;
		IF v_unlocked THEN
			CALL simba_end(v_id, TRUE);
		END IF;
	END WHILE;
END
//
-- simba_renew renews a session. It returns no row for a session that has ended. A second result lists the session's
-- leases, unless the caller knows their revision.
--
-- COALESCE with RAND() rounds the sum of the tokens, so two sets can have the same revision, despite
-- the comment in the body; see Store.Renew. Any edit of the body would need a migration.
CREATE PROCEDURE simba_renew(p_id {{id_type}}, p_known BIGINT, p_full BOOLEAN) SQL SECURITY INVOKER
BEGIN
	DECLARE v_lease, v_revision, v_count BIGINT;

	{{check_writable}};
	-- This may set an earlier time, if the clock has been set back since the last renewal. Otherwise the session would
	-- outlive its process by the difference.
	UPDATE simba_session SET expires_at = {{now}} + lease WHERE id = p_id AND expires_at > {{now}};
	IF ROW_COUNT() = 0 THEN
		CALL simba_end(p_id, TRUE); -- so it stays expired if the clock is set back later
	END IF;
	SELECT lease INTO v_lease FROM simba_session WHERE id = p_id;
	IF v_lease IS NOT NULL THEN
		-- A new lease has a greater token than those that the session has lost. So two sets of leases differ in their
		-- number or in the sum of their tokens. Without leases, each revision is new.
		SELECT CONV(CONCAT('1', LEFT(SHA2(CONCAT_WS(' ', COUNT(*), COALESCE(SUM(token), RAND()), SUM(CRC32(name))), 256), 14)), 16, 10), COUNT(*)
		INTO v_revision, v_count
		FROM simba_lease WHERE session = p_id AND NOT released;
		SELECT v_lease AS remaining, v_revision AS revision;
		IF p_full OR p_known <> v_revision THEN
			SELECT name, token FROM simba_lease WHERE session = p_id AND NOT released;
			IF v_count > 0 THEN -- a lease may have been granted after the UPDATE above
				{{confirm}} p_id;
			END IF;
		END IF;
	END IF;
END
//
-- simba_check_owners looks at the sessions that own the leases. It ends those that have expired. If a session has more
-- time left than its lease, the clock has been set back since the last renewal. Then the session expires one lease from
-- now. Otherwise the session of a dead process would keep its leases for as long as the clock was ahead.
CREATE PROCEDURE simba_check_owners(p_names LONGTEXT CHARACTER SET ascii) SQL SECURITY INVOKER
BEGIN
	DECLARE v_name {{name_type}};
	DECLARE v_owner {{id_type}};

	WHILE p_names <> '' DO
		SET v_name = SUBSTRING_INDEX(p_names, ',', 1), v_owner = NULL;
		SET p_names = SUBSTRING(p_names, LENGTH(v_name) + 2);
		SELECT s.id INTO v_owner
		FROM simba_lease l STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
		WHERE l.name = v_name AND NOT l.released AND s.expires_at NOT BETWEEN {{now}} + 1 AND {{now}} + s.lease + 1000000;
		IF v_owner IS NOT NULL THEN
			UPDATE simba_session SET expires_at = {{now}} + lease WHERE id = v_owner AND expires_at > {{now}} + lease;
			CALL simba_end(v_owner, TRUE);
		END IF;
	END WHILE;
END
//
-- simba_acquire tries to acquire leases. p_mode is the mode of the Go package: 0 takes the free ones, 1 also waits for
-- the others in their queues, and 2 takes all or none. It returns a row for each name. If a name has several rows, the
-- last one counts. A row without a name says that the session has ended.
--
-- The first UPDATE takes a free lease. If that fails, the procedure looks for the reason, and removes it if it can.
--
-- Batches that overlap wait for each other, and on a slow server the first of such a chain can time out. Commits between
-- names would prevent that, but sessions must have the same order in all queues; see backend.EachOrQueue.
CREATE PROCEDURE simba_acquire(p_session {{id_type}}, p_names LONGTEXT CHARACTER SET ascii, p_mode INT) SQL SECURITY INVOKER
acquire: BEGIN
	DECLARE v_rest LONGTEXT CHARACTER SET ascii DEFAULT p_names; -- the names that are not done
	DECLARE v_name {{name_type}};
	DECLARE v_label MEDIUMTEXT CHARACTER SET utf8mb4;
	DECLARE v_owner {{id_type}};
	DECLARE v_token, v_remaining, v_too_long, v_place BIGINT;
	DECLARE v_alive, v_found_own BOOLEAN DEFAULT FALSE;
	DECLARE v_released, v_queued, v_done BOOLEAN;
	DECLARE v_new INT DEFAULT 0; -- how many names had no row
	DECLARE v_begun BIGINT DEFAULT {{now}};
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	-- This waits for a renewal that began in time and is not committed yet. If the session ends after this, the leases
	-- that it acquires are vacant.
	SELECT expires_at > {{now}} INTO v_alive FROM simba_session WHERE id = p_session LOCK IN SHARE MODE;
	IF NOT v_alive THEN
		CALL simba_end(p_session, TRUE);
		SELECT NULL, FALSE, 0, NULL, NULL, 0, FALSE;
		LEAVE acquire;
	END IF;

	IF LEFT(p_names, 1) = '[' THEN -- programs of version 1 send JSON
		SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'simba: this program is too old for the tables';
	END IF;

	START TRANSACTION;
	WHILE v_rest <> '' DO
		SET v_name = SUBSTRING_INDEX(v_rest, ',', 1), v_done = TRUE;
		UPDATE simba_lease SET session = p_session, released = FALSE, token = LAST_INSERT_ID(GREATEST(token + 1, {{now}}))
		WHERE name = v_name AND released AND NOT queued AND p_mode < 3;
		IF ROW_COUNT() = 1 THEN
			SELECT v_name AS name, TRUE AS won, LAST_INSERT_ID() AS token, NULL AS holder, NULL AS label, 0 AS remaining, FALSE AS queued;
		ELSE
			SELECT l.session, l.token, l.released, l.queued, o.label, o.expires_at - {{now}}, o.lease + 1000000, q.place
			INTO v_owner, v_token, v_released, v_queued, v_label, v_remaining, v_too_long, v_place
			FROM (SELECT v_name AS name) n
				LEFT JOIN simba_lease l ON l.name = n.name
				LEFT JOIN simba_session o ON o.id = l.session AND NOT l.released
				LEFT JOIN simba_queue q ON q.session = p_session AND q.name = v_name;
			CASE
			WHEN v_owner = p_session AND NOT v_released THEN
				SELECT v_name, TRUE, v_token, NULL, NULL, 0, FALSE;
				SET v_found_own = TRUE;
			WHEN v_remaining NOT BETWEEN 1 AND v_too_long THEN
				ROLLBACK;
				CALL simba_check_owners(v_rest);
				SET v_rest = p_names, v_done = FALSE;
				START TRANSACTION;
			WHEN v_remaining > 0 AND p_mode = 2 THEN
				ROLLBACK;
				SET v_rest = p_names, v_done = FALSE, p_mode = 3; -- only look
				START TRANSACTION;
			WHEN v_remaining > 0 THEN -- another session holds the lease
				IF p_mode = 1 AND v_place IS NULL THEN
					SELECT COUNT(*) INTO v_done FROM simba_lease WHERE name = v_name AND token = v_token AND NOT released FOR UPDATE;
					IF v_done THEN
						INSERT IGNORE INTO simba_queue (name, place, session)
						SELECT v_name, COALESCE(MAX(place), 0) + 1, p_session FROM simba_queue WHERE name = v_name;
						UPDATE simba_lease SET queued = TRUE WHERE name = v_name;
					END IF;
				ELSEIF p_mode <> 1 AND v_place IS NOT NULL THEN
					DELETE FROM simba_queue WHERE name = v_name AND place = v_place AND session = p_session;
				END IF;
				IF v_done THEN
					SELECT v_name, FALSE, v_token, v_owner, v_label, v_remaining, p_mode = 1;
				END IF;
			WHEN v_queued OR NOT v_released THEN -- the lease is vacant, but was not released, or has a queue
				CALL simba_pass_on(v_name);
				SET v_done = FALSE;
			WHEN p_mode = 3 THEN
				SELECT v_name, FALSE, 0, NULL, NULL, 0, FALSE;
			ELSE
				-- There is no row. If another session deletes it now, this waits. So the floor is read after that.
				INSERT INTO simba_lease (name, session, token) VALUES (v_name, p_session, 0) ON DUPLICATE KEY UPDATE token = simba_lease.token;
				SET v_done = ROW_COUNT() = 1;
				IF v_done THEN
					UPDATE simba_lease SET token = LAST_INSERT_ID(GREATEST((SELECT token FROM simba_floor) + 1, {{now}})) WHERE name = v_name;
					SELECT v_name, TRUE, LAST_INSERT_ID(), NULL, NULL, 0, FALSE;
					SET v_new = v_new + 1;
				END IF;
			END CASE;
		END IF;
		IF v_done THEN
			SET v_rest = SUBSTRING(v_rest, LENGTH(v_name) + 2);
		END IF;
	END WHILE;
	IF {{now}} > v_begun + {{timeout}} THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	{{check_writable}};
	COMMIT;
	IF v_found_own THEN
		{{confirm}} p_session;
		IF ROW_COUNT() = 0 THEN
			SELECT NULL, FALSE, 0, NULL, NULL, 0, FALSE;
		END IF;
	END IF;
	SET v_begun = {{now}}; -- otherwise a slow server would never have time left to sweep
	WHILE RAND() < v_new / 50 AND {{now}} < v_begun + {{timeout}} / 2 DO
		CALL simba_sweep();
		SET v_new = v_new - 50;
	END WHILE;
END
//
-- simba_release releases the leases that the session owns with exactly these tokens. p_leases has a name, a space, a
-- token and a comma for each of them.
CREATE PROCEDURE simba_release(p_session {{id_type}}, p_leases LONGTEXT CHARACTER SET ascii) SQL SECURITY INVOKER
BEGIN
	DECLARE v_lease VARCHAR(160) CHARACTER SET ascii;
	DECLARE v_name {{name_type}};
	DECLARE v_token BIGINT;
	DECLARE v_begun BIGINT DEFAULT {{now}};
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	START TRANSACTION;
	WHILE p_leases <> '' DO
		SET v_lease = SUBSTRING_INDEX(p_leases, ',', 1);
		SET v_name = SUBSTRING_INDEX(v_lease, ' ', 1), v_token = SUBSTRING_INDEX(v_lease, ' ', -1);
		UPDATE simba_lease SET released = TRUE
		WHERE name = v_name AND session = p_session AND token = v_token AND NOT released AND NOT queued;
		IF ROW_COUNT() = 0 THEN
			UPDATE simba_lease SET released = TRUE
			WHERE name = v_name AND session = p_session AND token = v_token AND NOT released;
			IF ROW_COUNT() = 1 THEN
				CALL simba_pass_on(v_name);
			END IF;
		END IF;
		SET p_leases = SUBSTRING(p_leases, LENGTH(v_lease) + 2);
	END WHILE;
	IF {{now}} > v_begun + {{timeout}} THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	COMMIT;
END
//
-- simba_look returns the state of leases: a row for each name that has one. The holder is NULL if the lease is vacant.
CREATE PROCEDURE simba_look(p_names LONGTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	SELECT l.name, l.token, s.id AS holder, s.label, COALESCE(s.expires_at - {{now}}, 0) AS remaining
	FROM JSON_TABLE(p_names, {{name_list}}) n
		STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name
		LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released AND s.expires_at > {{now}};
END
//
-- simba_poll returns the state of leases for a session that may wait for them. The column place is its place in the queue,
-- or 0. The column held_for is the time since the last token was given, because tokens come from the clock.
--
-- The place only decides when the session polls again. Counting it reads the whole queue, so that is
-- done only for what may be a busy lock: one of a few names, which has changed its owner within a
-- minute. Otherwise only the first two places are exact, and later ones include sessions that have left.
CREATE PROCEDURE simba_poll(p_session {{id_type}}, p_names LONGTEXT CHARACTER SET utf8mb4) COMMENT 'Simba revision 5' SQL SECURITY INVOKER
BEGIN
	DECLARE v_now BIGINT DEFAULT {{now}}; -- once is enough, because the query waits for no row
	DECLARE v_few BOOLEAN DEFAULT JSON_LENGTH(p_names) <= {{few_names}};

	SELECT n.name, COALESCE(l.token, 0) AS token, COALESCE(s.id, '') AS holder, COALESCE(s.expires_at - v_now, 0) AS remaining,
		CASE WHEN q.place IS NULL THEN 0
			WHEN v_few AND ABS(v_now - l.token) < {{young_lease}}
			THEN (SELECT COUNT(*) FROM simba_queue b WHERE b.name = q.name AND b.place <= q.place)
			ELSE GREATEST(1, COALESCE(2 + q.place - (
				SELECT b.place FROM simba_queue b FORCE INDEX (PRIMARY) WHERE b.name = q.name ORDER BY b.name, b.place LIMIT 1, 1
			), 1))
		END AS place,
		GREATEST(v_now - COALESCE(l.token, 0), 0) AS held_for
	FROM JSON_TABLE(p_names, {{name_list}}) n
		LEFT JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name
		LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released AND s.expires_at > v_now
		LEFT JOIN simba_queue q FORCE INDEX (session) ON q.session = p_session AND q.name = n.name;
END
//
-- simba_held returns a row for each lease that is held, in the order of names. It reads them in that order, because
-- sorting would need a temporary file, which a full disk refuses.
CREATE PROCEDURE simba_held() SQL SECURITY INVOKER
BEGIN
	SELECT l.name, l.token, s.id AS holder, s.label, s.expires_at - {{now}} AS remaining
	FROM simba_lease l FORCE INDEX (PRIMARY) STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
	WHERE NOT l.released AND s.expires_at > {{now}} ORDER BY l.name;
END
//
