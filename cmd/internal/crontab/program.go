package crontab

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// These patterns and lists decide stored names, so they must not change; see name.go.
var (
	// setting matches an assignment, or an option with a value.
	setting = regexp.MustCompile(`[\w.-]+=("[^"]*"|'[^']*'|[^\s;&|])*`)
	// separator matches the end of a simple command, and the start of a group.
	separator = regexp.MustCompile(`&&|\|\||[;|]|(^|\s)[({]`)
	// wrapperArgument matches options, numbers and lock files.
	wrapperArgument = regexp.MustCompile(`^(-|[0-9.]+[smhd]?$)|lock$|\.lck$|\.pid$`)
	// script matches the file for an interpreter.
	script = regexp.MustCompile(`(\.(php|py|rb|js|pl|sh)|\bartisan|\bconsole)$`)
	// subcommand matches the task of a runner.
	subcommand = regexp.MustCompile(`^(/[\w./-]+|[A-Za-z][\w:.-]*)$`)
	notInName  = regexp.MustCompile(`[^a-z0-9]+`)

	// preparations are commands that come before the work.
	preparations = strings.Fields(`cd . source export set umask ulimit sleep test [ [[ command which if !`)
	// wrappers run the program that follows them.
	wrappers = strings.Fields(`then exec env nice ionice nohup setsid time timeout chronic cronic sudo
		flock run-one run-with-lockfile.sh sh bash dash zsh php python perl ruby node bundle poetry uv npm yarn npx run`)
	// runners have many tasks, and take the name of one as their first argument.
	runners = strings.Fields(`artisan console manage rake rails magento occ drush wp yii make run-parts`)
)

// programOf returns the readable part of a name: the program that does the work. It leaves out
// arguments, which may be passwords.
func programOf(command string) string {
	command = strings.NewReplacer(`"`, "", "'", "").Replace(setting.ReplaceAllString(command, ""))
	for _, simple := range separator.Split(command, -1) {
		words := withoutWrappers(strings.Fields(simple))
		if len(words) == 0 || slices.Contains(preparations, path.Base(words[0])) ||
			strings.ContainsAny(words[0], "<>&`(:@") {
			continue
		}
		file := path.Base(words[0])
		program := cmp.Or(strings.TrimSuffix(file, path.Ext(file)), file)
		if slices.Contains(runners, program) && len(words) > 1 && subcommand.MatchString(words[1]) {
			program += "-" + path.Base(words[1])
		}
		program = notInName.ReplaceAllString(strings.ToLower(program), "-")
		return cmp.Or(strings.Trim(program[:min(len(program), 40)], "-"), "job")
	}
	return "job"
}

// withoutWrappers returns the words of a simple command from its program on.
func withoutWrappers(words []string) []string {
	for i, word := range words {
		isWrapper := slices.Contains(wrappers, strings.TrimRight(path.Base(word), "0123456789."))
		isInterpreter := word[0] == '$' && i+1 < len(words) && script.MatchString(words[i+1]) // as $PHP
		isArgument := i > 0 && wrapperArgument.MatchString(word)
		if !isWrapper && !isInterpreter && !isArgument {
			return words[i:]
		}
	}
	return nil
}
