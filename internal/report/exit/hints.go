package exit

// DefaultHints returns the hints for an error that brings none, such as those of package seed.
func DefaultHints(reason Reason) []string {
	switch reason {
	case ReasonNoSpace:
		return []string{"free space or enlarge the volume, then run again"}
	case ReasonPermission:
		return []string{"run etcdinit as the user that owns the data directory"}
	case ReasonInUse:
		return []string{"stop the other etcd or etcdinit, then run again"}
	default: // Errors with other reasons bring their own hints.
		return nil
	}
}
