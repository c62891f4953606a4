// Package transcript is the kit for tests that tell an actor what happens, and compare what it does
// with a transcript. Each package keeps its own commands; this one has what they share. [Play] runs
// the files in testdata. A [Stage] runs actors in virtual time, and stalls or fails their calls.
//
// # Files
//
// An empty line separates scenarios. Each names one rule, and has steps:
//
//	# A caller gets the first free slot.
//	- hold P 0 1
//	> acquire a
//	  take 2
//	  a gets 2
//	  cost: at most 2 reads
//
// A line "- ..." has commands that only prepare. A line "> ..." has commands whose events follow,
// one in each line, or "nothing". Events must match exactly. A cost is a bound: the step may need
// less, and must need none of a unit that has no line.
//
// A block that begins with "## " is a heading. Its lines "- ..." prepare each scenario up to the
// next heading.
//
// A line has at most 100 characters. A longer event continues with a deeper indentation.
//
// The flag -update rewrites the steps that fail. Read the difference before you commit it.
package transcript
