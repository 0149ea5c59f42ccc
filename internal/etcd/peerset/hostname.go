package peerset

// OwnHostname returns this host's name for a hint, or "" if it is unknown.
func (o *Options) OwnHostname() string {
	name, err := o.hostname()
	if err != nil {
		return ""
	}
	return name
}
