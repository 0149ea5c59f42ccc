package backup

import "github.com/etcdinit/etcdinit/internal/report/exit"

// warnOfPlain warns if a plain snapshot was saved after an encrypted one, which is usually a mistake.
func (r *run) warnOfPlain(result *Result) {
	if result.Skipped || result.Encrypted || r.before == nil {
		return
	}
	earlier := r.before.Ours()
	if len(earlier) == 0 || !earlier[len(earlier)-1].Encrypted {
		return
	}
	exit.Message{
		Msg: "the snapshot is not encrypted, although the previous one in this location is",
		Details: []string{
			exit.Detail("saved", r.Store.Location().Join(result.File.Name)), exit.Detail("previous", earlier[len(earlier)-1].File.Name),
		},
		Hints: []string{"if that is a mistake, delete this snapshot, and save again with --age-recipient"},
	}.Warn(r.Log)
}
