package etcdconf

// Needed returns the settings that etcd must get if no file passes the handoff on. They include the
// directories, because etcd then has a configuration of its own, which may name others.
func (c *Config) Needed(h Handoff) []Flag {
	h.DataDir = c.DataDir
	flags := h.flags()
	if c.WALDir != "" {
		flags = append(flags, Flag{"wal-dir", c.WALDir})
	}
	return flags
}
