package job

// StalledRun is the provisional failure in the record of a run whose watchdog has expired, and which
// has no result yet. Later leaders and operators recognize it by this text, so it must not change.
const StalledRun = "the run has stalled: its watchdog has expired"
