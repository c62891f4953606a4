package operator

import (
	"slices"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// recentName is the lease whose note has the last announcements of [job.RequestsName].
const recentName = job.RequestsName + ":simba.recent"

// recent lists the controls of consecutive announcements. It is a stored format: "recent", the
// version of the last announcement, and a short hash of each control, the oldest first. It may lack
// announcements.
//
// It is not in the note of [job.RequestsName], whose whole text is one name.
type recent struct {
	version uint64
	hashes  []string
}

const (
	recentPrefix = "recent "
	maxRecent    = 100 // with 9 bytes each, they fit into a note
)

// controlHash may be equal for two controls. A listener then reads one too many.
func controlHash(control string) string { return job.HexDigest(control)[:8] }

// parseRecent returns the list in the text of a note. An invalid text has no announcements.
func parseRecent(text string) recent {
	rest, ok := strings.CutPrefix(text, recentPrefix)
	digits, hashes, _ := strings.Cut(rest, " ")
	version, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return recent{}
	}
	return recent{version, strings.Fields(hashes)}
}

// announcedIn returns a function that reports whether a control may have been announced with one
// of the versions. That holds for each control unless r has all of those versions.
func (r recent) announcedIn(v versions) func(control string) bool {
	if r.version < v.last || r.version-v.first >= uint64(len(r.hashes)) {
		return func(string) bool { return true }
	}
	end := uint64(len(r.hashes)) - (r.version - v.last)
	hashes := r.hashes[end-1-(v.last-v.first) : end]
	return func(control string) bool { return slices.Contains(hashes, controlHash(control)) }
}

// announcement is an [notestore.Edit] that adds itself to a [recent] list.
type announcement struct {
	version uint64 // of the note of RequestsName
	control string
}

// Apply implements [notestore.Edit]. If the list lacks the announcement before a, it starts again.
func (a announcement) Apply(old string) (string, bool) {
	r, hash := parseRecent(old), controlHash(a.control)
	if r.version == a.version && strings.HasSuffix(old, " "+hash) {
		return old, false
	}
	if r.version+1 != a.version || len(old) > backend.MaxNote-2*len(hash) {
		r.hashes = nil
	}
	hashes := append(r.hashes, hash)
	hashes = hashes[max(0, len(hashes)-maxRecent):]
	return recentPrefix + strconv.FormatUint(a.version, 10) + " " + strings.Join(hashes, " "), true
}
