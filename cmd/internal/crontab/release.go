package crontab

import (
	"regexp"
	"strings"
)

// These patterns decide stored names, so they must not change; see name.go.
var (
	// releaseFolder matches a folder below one for releases, as in /srv/releases/101.
	releaseFolder = regexp.MustCompile(`(/(?:releases?|deploys|deployments|revisions|versions|builds))/[\w.+-]*\d[\w.+-]*`)
	// versionFolder matches a folder that ends with a timestamp, a version or a commit.
	versionFolder = regexp.MustCompile(
		`(/(?:[A-Za-z]+[_-])*)(?:\d{8}[\dTZ_-]*|\d{4}-\d\d-\d\d[\dTZ_-]*|v?\d+(?:\.\d+){1,2}|[0-9a-f]{7,40})([/\s"';&|)]|$)`)
)

func withoutRelease(text string) string {
	return versionFolder.ReplaceAllString(releaseFolder.ReplaceAllString(text, "$1/*"), "$1*$2")
}

// nameAcrossReleases sets FailoverName, which for derived names does not depend on the release's folder.
// Lines that differ only in such a folder keep their names, because it tells their work apart.
func (p *parser) nameAcrossReleases(derived []*Job) {
	uses := map[string]int{}
	for _, j := range p.Jobs {
		j.SpreadName, j.FailoverName = j.Name, j.Name
		uses[j.Name]++
	}
	names := make([]string, len(derived))
	for i, j := range derived {
		general := &Job{User: j.User, Command: withoutRelease(j.Command), Input: withoutRelease(j.Input)}
		if !p.config.Named {
			general.Variables = Variables{}
			for name, value := range j.Variables {
				general.Variables[name] = withoutRelease(value)
			}
		}
		_, copyNumber, _ := strings.Cut(j.Name, "-"+p.digest(j))
		names[i] = programOf(general.Command) + "-" + p.digest(general) + copyNumber
		uses[names[i]]++
	}
	for i, j := range derived {
		if uses[names[i]] == 1 {
			j.FailoverName = names[i]
		}
		if p.config.Failover {
			j.Name = j.FailoverName
		}
	}
}
