package app

import (
	"cmp"
	"errors"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/app/systemd"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
)

// unit is the systemd unit that this process runs in, or "".
func (a *app) unit() string { return systemd.Current(a.lookupEnv).Unit }

// unitHints names the setting of the unit that can have caused an error.
func (a *app) unitHints(err error) []string {
	if !errors.Is(err, syscall.EROFS) || a.lookupEnv("INVOCATION_ID") == "" {
		return nil
	}
	unit := cmp.Or(a.unit(), "UNIT")
	return []string{"the unit may write only below its ReadWritePaths=; add this directory there with systemctl edit " + unit}
}

// restartOf returns the command that restarts a voter's service, or nil outside of a systemd unit.
func (a *app) restartOf() []string {
	if unit := a.unit(); unit != "" {
		return []string{"systemctl restart " + unit}
	}
	return nil
}

// unitStart restarts a unit with other settings, without a change to its files.
func unitStart(unit string, settings []setting) fixcmd.Start {
	set := []string{"systemctl", "set-environment"}
	unset := []string{"systemctl", "unset-environment"}
	for _, s := range settings {
		variable := variablePrefix + envName(s.name)
		set = append(set, variable+"="+s.value)
		unset = append(unset, variable)
	}
	run := strings.Join(set, " ") + " && " + systemd.RestartNoBlock(unit)
	return fixcmd.Start{Run: []string{run}, Undo: []string{strings.Join(unset, " ")}}
}
