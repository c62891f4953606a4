package main

import (
	"slices"
	"strings"

	"github.com/simba-go/simba/tools/internal/repo"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// breakingChanges describes each incompatible change of a package that users can import.
func breakingChanges(old, current []*packages.Package) []string {
	var changes []string
	for _, o := range old {
		if o.Name == "main" || len(o.GoFiles) == 0 || strings.Contains(o.PkgPath+"/", "/internal/") {
			continue
		}
		i := slices.IndexFunc(current, func(p *packages.Package) bool { return p.PkgPath == o.PkgPath })
		if i < 0 {
			changes = append(changes, shorten(o.PkgPath)+": removed")
			continue
		}
		for _, c := range apidiff.Changes(o.Types, current[i].Types).Changes {
			if !c.Compatible {
				changes = append(changes, shorten(o.PkgPath+": "+c.Message))
			}
		}
	}
	return changes
}

// shorten removes the path of the main module from the import paths in a text.
func shorten(text string) string {
	return strings.NewReplacer(repo.Path+"/", "", repo.Path, "simba").Replace(text)
}
