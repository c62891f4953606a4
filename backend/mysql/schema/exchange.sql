-- The path for busy clients. The rules at the top of procedures.sql apply. No other procedure uses
-- this one: older programs may lack the privilege.
--
-- simba_exchange releases and acquires leases with one statement, if each name to acquire is new or free, and no
-- session waits for any name. It returns the token of all new leases. Otherwise it changes nothing, and returns no row.
-- p_changes is a JSON array of p_count pairs with different names, in the order of names: a name, and the token
-- to release, or 0 to acquire it.
--
-- It locks only leases, in that order. If it undoes an insertion, the transactions that waited for
-- the row get locks on its gap, and can deadlock. InnoDB detects that, and the Go package repeats the call.
CREATE PROCEDURE simba_exchange(p_session {{id_type}}, p_changes LONGTEXT CHARACTER SET utf8mb4, p_count INT)
SQL SECURITY INVOKER
BEGIN
	DECLARE v_begun BIGINT DEFAULT {{now}}; -- also the new token
	DECLARE v_new, v_done INT;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	START TRANSACTION;
	-- The assignments take effect in their order, and released = 2 marks a lease that is being acquired.
	-- The session '' marks a row that was inserted for a lease which does not exist.
	INSERT INTO simba_lease (name, session, token, released)
	SELECT id, IF(held = 0, p_session, ''), IF(held = 0, v_begun, held), held > 0
	FROM JSON_TABLE(p_changes, {{change_list}}) n
	ON DUPLICATE KEY UPDATE
		released = CASE WHEN queued THEN released
			WHEN VALUES(released) THEN released OR session <=> p_session AND token = VALUES(token)
			WHEN released AND token < v_begun THEN 2 ELSE released END,
		session = IF(released = 2, p_session, session), token = IF(released = 2, v_begun, token), released = released = 1;
	SET v_new = 2 * p_count - ROW_COUNT(); -- an update counts twice
	-- The insertion has waited for a session that deletes one of the rows. So the floor is read after that.
	SELECT COUNT(*) INTO v_done
	FROM JSON_TABLE(p_changes, {{change_list}}) n STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.id
	WHERE l.session = p_session AND l.released = (n.held > 0) AND l.token = IF(n.held = 0, v_begun, n.held);
	SELECT IF(COUNT(*), v_done, 0) INTO v_done FROM simba_floor f, simba_session s
	WHERE f.token < v_begun AND s.id = p_session AND s.expires_at > {{now}};
	IF {{now}} > v_begun + {{timeout}} THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	{{check_writable}};
	IF v_done = p_count THEN
		COMMIT;
		SELECT v_begun AS token;
		SET v_begun = {{now}}; -- otherwise a slow server would never have time left to sweep
		WHILE RAND() < v_new / 50 AND {{now}} < v_begun + {{timeout}} / 2 DO
			CALL simba_sweep();
			SET v_new = v_new - 50;
		END WHILE;
	ELSE
		ROLLBACK;
	END IF;
END
//
