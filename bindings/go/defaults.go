//go:build cgo

package aspen

import (
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
	"sync"
)

const defaultsVariable = "ASPEN_DEFAULTS"

// Defaults is the release whose defaults the node has, such as "0.4"; see docs/reference/defaults.md.
func (n *Node) Defaults() string { return n.reportedRelease }

func namesRelease(option string) bool {
	return option != "" || strings.TrimSpace(os.Getenv(defaultsVariable)) != ""
}

// defaultsOf gives the defaults of a program that names no release for "", and for a release that only a newer library knows.
func defaultsOf(release string) releaseDefaults {
	if defaults, known := defaultsByRelease[release]; known {
		return defaults
	}
	return unstatedDefaults
}

var warnedConflicts sync.Map

// warnOfConflict logs once that a program which names no release gets another result than release 0.3 gave.
func warnOfConflict(release, behaviour string) {
	if release != "" {
		return
	}
	if _, warned := warnedConflicts.LoadOrStore(behaviour, nil); !warned {
		log.Printf("aspen: %s, unlike in release 0.3; set ASPEN_DEFAULTS=0.3 for a program of that release, "+
			"or else state Defaults", behaviour)
	}
}

func checkRelease(release string) error {
	var known []string
	for name := range defaultsByRelease {
		known = append(known, name)
	}
	sort.Strings(known)
	return checkChoice("Defaults", release, known)
}

// checkChoice also accepts an empty value, which leaves the option unstated.
func checkChoice(option, value string, known []string) error {
	for _, one := range known {
		if value == one || value == "" {
			return nil
		}
	}
	return localError(ErrInvalidArgument, fmt.Sprintf("%s is %q; use one of %s", option, value, strings.Join(known, ", ")))
}

func statedOr(stated, otherwise string) string {
	if stated != "" {
		return stated
	}
	return otherwise
}
