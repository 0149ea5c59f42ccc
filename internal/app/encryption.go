package app

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/encryption"
)

func recipientFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "age-recipient", EnvVars: []string{"ETCDINIT_AGE_RECIPIENT"}, Category: groupSave,
			Usage: "encrypt the snapshot for this public `KEY` of age; repeat the flag, or separate keys with commas",
		},
		&cli.StringFlag{
			Name: "age-recipients-file", EnvVars: []string{"ETCDINIT_AGE_RECIPIENTS_FILE"}, Category: groupSave,
			Usage: "encrypt the snapshot for each public key in `FILE`",
		},
	}
}

func identityFlag(category string) cli.Flag {
	return &cli.StringFlag{
		Name: "age-identity-file", EnvVars: []string{"ETCDINIT_AGE_IDENTITY_FILE"}, Category: category,
		Usage: "decrypt snapshots with the private keys of age in `FILE`; snapshot save checks its recipients against them",
	}
}

func identity(c *cli.Context) *encryption.Identity {
	return encryption.IdentityIn(c.String("age-identity-file"))
}

// recipients returns nil if the snapshot is not to be encrypted. A flag with an empty value is an
// error, so that an unset shell variable cannot turn encryption off.
func (a *app) recipients(c *cli.Context, id *encryption.Identity) (encryption.Recipients, error) {
	keys, path := c.StringSlice("age-recipient"), c.String("age-recipients-file")
	if strings.Join(keys, "")+path == "" && !a.onCommandLine("age-recipient") && !a.onCommandLine("age-recipients-file") {
		if id != nil {
			exit.Message{
				Msg:   "the snapshot is not encrypted, because --age-identity-file only decrypts",
				Hints: []string{"set --age-recipient (ETCDINIT_AGE_RECIPIENT) to the public key"},
			}.Warn(a.log)
		}
		return nil, nil
	}
	ctx, cancel := sleep.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	recipients, err := encryption.ReadRecipients(ctx, keys, path)
	if err == nil && id != nil {
		err = recipients.CheckReadableBy(ctx, id)
	}
	if e := exit.Refusal(err); e != nil {
		e.Note = "No snapshot was saved, and none was deleted."
	}
	return recipients, err
}
