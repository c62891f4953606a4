// Package actor is a small actor library, on which the session, elections, locks and schedules of
// this module are built. An actor runs on a goroutine in production and on a single deterministic
// thread in the simulator, unchanged. Start with [Behavior] and [Context].
//
// An actor owns its state and communicates by messages only. Its [Behavior] is a step function:
// Receive handles one message and returns soon. It does not wait for input or output, and never reads
// a clock, a random source or a socket itself. It gets all of that from its [Context]: the time,
// timers, sending, spawning, randomness, and [Context.Go] for work that blocks. This rule is what
// lets the same behaviour run in two runtimes:
//
//   - [System] gives each actor an unbounded mailbox, and a goroutine that also does the actor's blocking work.
//     An actor from [System.SpawnOn] shares both with another one, as a client's store, locks,
//     semaphores and the spreader of its groups do with its session. An actor from
//     [System.SpawnResting], such as a schedule, has no goroutine while it is idle.
//   - A simulator implements [Context] with a virtual clock and a heap of events.
//
// # Communicating with actors
//
// Outside of actors, [Ref].Tell sends a message, and [Ask] sends a request and waits for the
// answer. Within a behaviour, [Context.Send] sends a message, and [NewRequest] makes a request
// whose answer arrives in the mailbox. A behaviour must use its [Context] only while it receives.
// It may keep and pass on a [Ref] for any time.
//
// # Guarantees
//
// A System guarantees the following, and so must a simulator:
//
//   - Receive is never called twice at the same time for one actor. Each call sees what the
//     previous one has written.
//   - A send never blocks the sender, and keeps the order of the messages from one sender to one
//     receiver, except for those that [WithUrgent] selects: in a client, the steps of a renewal.
//     In a simulator, this holds only within one machine: the network between machines may delay,
//     reorder or lose messages.
//     Mailboxes are unbounded: an actor that may get more messages than it can handle
//     must limit its senders by a protocol of its own.
//   - No other message is dropped silently. A message to an actor that has ended is counted and
//     reported as a dead letter, and if it is a [Request], it is answered.
//   - A timer that was stopped never delivers its message, even if it had fired already and the
//     message was in the mailbox.
//   - A panic in a behaviour is caught and reported, and ends that actor only. The actor is not
//     restarted: its parent is sent [Exited] and decides. A System logs the panic, unless it has
//     [WithErrors].
//   - [System.Shutdown] ends every actor, and every goroutine with it.
//
// # Time
//
// Actors read the [Clock] of their system. The default is [SystemClock], which also counts the time
// that the machine spends asleep where the platform allows it. A reading is an [Instant], whose
// arithmetic saturates. In tests with testing/synctest, give the system a [GoClock]: timers and
// clock then follow the virtual time of the bubble.
//
// # State machines
//
// An actor with named states moves a [Machine] through a [Table] of rows. An event that the table
// does not have in the current state is an [UndefinedError]. The same table generates a diagram
// ([Table.Mermaid]) and a machine of looplab/fsm ([Table.FSM]), which drives sessions and
// elections in place of a Machine.
package actor
