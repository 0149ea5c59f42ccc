package output

// Status is the exit status of etcdinit.
type Status int32

// The statuses that the plugin tells apart. docs/troubleshooting.md describes them.
const (
	statusConfig      Status = 20
	statusDiscovery   Status = 30
	StatusWriteFailed Status = 31
	StatusInUse       Status = 32
	StatusDisagree    Status = 34
	StatusUnsafe      Status = 42
	StatusForeign     Status = 43
	StatusDamaged     Status = 44
	statusDiverged    Status = 45
)

// IsConfigError reports whether a setting or a credential is wrong.
func (s Status) IsConfigError() bool { return s == statusConfig }

// IsRetryable reports whether another attempt may succeed.
func (s Status) IsRetryable() bool { return s >= 30 && s <= 34 }

// NeedsHuman reports whether the kubelet's retries will fail in the same way.
func (s Status) NeedsHuman() bool { return s == statusConfig || s >= 40 && s <= 45 }

// DependsOnOthers reports whether the failure ends as soon as the other members, or another process, are ready.
func (s Status) DependsOnOthers() bool {
	return s == statusDiscovery || s == StatusInUse || s == StatusDisagree
}

// IsCrash reports whether the status is a failure, but none of those that etcdinit reports.
func (s Status) IsCrash() bool { return s != 0 && !s.IsRetryable() && !s.NeedsHuman() }

// MayConcernVolume reports whether an empty volume could end the failure.
func (s Status) MayConcernVolume() bool {
	return s == StatusWriteFailed || s >= StatusUnsafe && s <= statusDiverged
}
