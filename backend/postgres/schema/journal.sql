-- Work beside an old snapshot, such as that of pg_dump. See functions.sql for the conventions.
--
-- The server then keeps each version of a row, and a lookup visits all of them. So a session whose
-- versions fill a page sets session.journaling, and appends the changes of its own calls to the
-- table journal. Each renewal applies them to the session's row with one update.
--
-- The entries that count are those with an answer above session.answers. Only a transaction that
-- has locked the session adds or removes them.

-- snapshot_precedes returns whether a snapshot is open that began before a transaction committed.
CREATE OR REPLACE FUNCTION {{schema}}.snapshot_precedes(p_xid xid) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN age(p_xid) > 0 AND (
		EXISTS (SELECT FROM pg_stat_activity a
			WHERE coalesce(a.datname = current_database(), true) AND age(a.backend_xmin) >= age(p_xid))
		OR EXISTS (SELECT FROM pg_replication_slots s WHERE age(s.xmin) >= age(p_xid)));
EXCEPTION WHEN insufficient_privilege OR feature_not_supported THEN
	RETURN false;
END $$;

-- journal_allowed returns whether the user may use the journal. Grants that were written for an
-- earlier revision lack it.
CREATE OR REPLACE FUNCTION {{schema}}.journal_allowed() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT bool_and(has_table_privilege('{{schema}}.journal', p)) FROM unnest('{SELECT,INSERT,DELETE}'::text[]) p);
END $$;

-- journal_append does what session_change does with p_answer, without a new version of the session's row.
CREATE OR REPLACE FUNCTION {{schema}}.journal_append(p_id text, p_names text[], p_held integer, p_tokens numeric)
RETURNS bigint LANGUAGE plpgsql SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
	was    record;
	latest {{schema}}.journal;
BEGIN
	SELECT s.answers, s.journaling, s.names IS NULL AS large INTO was
	FROM {{schema}}.session s WHERE s.id = p_id FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RETURN NULL;
	ELSIF NOT was.journaling THEN -- a renewal has just ended it
		RETURN {{schema}}.session_change(p_id, p_names, p_held, p_tokens, true);
	END IF;
	SELECT * INTO latest FROM {{schema}}.journal j WHERE j.session = p_id AND j.answer > was.answers
	ORDER BY j.answer DESC LIMIT 1;
	INSERT INTO {{schema}}.journal (session, answer, names, held, token_sum, size)
	VALUES (p_id, coalesce(latest.answer, was.answers) + 1, CASE WHEN NOT was.large THEN p_names END, p_held, p_tokens,
		coalesce(latest.size, 0) + coalesce(cardinality(p_names), 1))
	RETURNING * INTO latest;
	IF latest.size > 4096 THEN -- this bounds the work of a renewal
		PERFORM {{schema}}.journal_apply(p_id);
	END IF;
	RETURN latest.answer;
END $$;

-- journal_apply moves the entries of a session to its row. The caller has locked the session.
CREATE OR REPLACE FUNCTION {{schema}}.journal_apply(p_id text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	was    record;
	total  record;
	listed text[];
BEGIN
	SELECT s.answers, s.names, s.xmin AS writer INTO was FROM {{schema}}.session s WHERE s.id = p_id;
	WITH d AS (DELETE FROM {{schema}}.journal j WHERE j.session = p_id AND j.answer > was.answers RETURNING j.*)
	SELECT max(d.answer) AS answer, sum(d.held) AS held, sum(d.token_sum) AS token_sum,
		ARRAY(SELECT unnest(e.names) FROM d e) AS names
	INTO total FROM d;
	IF total.answer IS NULL THEN
		RETURN;
	END IF;
	IF was.names IS NOT NULL THEN
		listed := {{schema}}.session_names(p_id, was.names || total.names);
	END IF;
	UPDATE {{schema}}.session s SET revision = s.revision + (s.held IS NULL)::integer, answers = total.answer,
		held = s.held + total.held, token_sum = s.token_sum + total.token_sum,
		names = CASE WHEN cardinality(listed) <= 256 THEN listed END,
		journaling = {{schema}}.snapshot_precedes(was.writer)
	WHERE s.id = p_id;
END $$;

-- session_settle locks a session, and makes its row complete.
CREATE OR REPLACE FUNCTION {{schema}}.session_settle(p_id text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	has_entries boolean;
BEGIN
	SELECT s.journaling INTO has_entries FROM {{schema}}.session s WHERE s.id = p_id FOR NO KEY UPDATE;
	IF has_entries THEN
		PERFORM {{schema}}.journal_apply(p_id);
	END IF;
END $$;
