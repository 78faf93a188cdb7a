//go:build cgo

package aspen

import (
	"log"
	"reflect"
	"strings"
	"sync"
)

const lossWarningsMax = 10_000 // of one process

// A lossCheck applies the option LossyValues to one value. A loss is a part that would not load again as it was.
type lossCheck struct {
	owner   string // such as "actor kind cart"
	refuses bool
	found   map[declaredField]string // the warnings

	onlyDeclared bool   // of an actor: actor_state is "declared"
	isPartial    bool   // it does not apply to aliases, checkpoints and unordered runs
	hint         string // for a program that has chosen neither the option nor a release
}

// A declaredField has no map keys or indexes, so a program has few of them. The zero value is the whole value.
type declaredField struct {
	record reflect.Type
	name   string
}

type lossWarning struct {
	owner string
	field declaredField
}

var (
	lossWarningsMu sync.Mutex
	lossWarnings   = map[lossWarning]bool{}
)

func checkLossyValues(option string) error {
	return checkChoice("LossyValues", option, optionValues["lossy_values"])
}

// newLossCheck returns a check that has found nothing. Use a copy for each value.
func newLossCheck(owner, option, release string) lossCheck {
	defaults := defaultsOf(release)
	check := lossCheck{owner: owner, refuses: statedOr(option, defaults.lossyValues) == "refuse"}
	check.onlyDeclared = defaults.actorState == "declared"
	check.isPartial = option == "" && defaults.lossChecks != "all"
	if option == "" && release == "" {
		check.hint = ". Set ASPEN_DEFAULTS=0.3 for the result of that release, or name the program's release"
	}
	return check
}

// note returns the loss, which may be nil, if it is refused. Otherwise it keeps the loss for warn.
func (c *lossCheck) note(field declaredField, loss *FieldError) *FieldError {
	if loss == nil || c.refuses {
		return loss
	}
	if c.found == nil {
		c.found = map[declaredField]string{}
	}
	c.found[field] = loss.Fault + `. LossyValues "refuse" makes this an error` + c.hint
	return nil
}

// warn logs the losses that this process has not logged yet.
func (c *lossCheck) warn() {
	for field, text := range c.found {
		if isFirstWarning(lossWarning{c.owner, field}) {
			log.Printf("aspen: %s: %s: %s", c.owner, field, strings.Map(printable, text))
		}
	}
}

// hasWarned reports whether a further loss in the field would have no effect.
func (c *lossCheck) hasWarned(field declaredField) bool {
	lossWarningsMu.Lock()
	defer lossWarningsMu.Unlock()
	return !c.refuses && lossWarnings[lossWarning{c.owner, field}]
}

func isFirstWarning(warning lossWarning) bool {
	lossWarningsMu.Lock()
	defer lossWarningsMu.Unlock()
	if lossWarnings[warning] || len(lossWarnings) == lossWarningsMax {
		return false
	}
	lossWarnings[warning] = true
	return true
}

func (f declaredField) String() string {
	if f.record == nil {
		return "the value"
	}
	return "field " + strings.TrimPrefix(f.record.Name()+"."+f.name, ".")
}
