package snapstore

import (
	"errors"
	"io/fs"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// keySection is a section that may have a profile's static keys.
type keySection struct {
	file    awsFile
	section string
}

// keySections returns the sections in the order of their precedence. Those that AWS's tools ignore
// come last, and are left out if the profile uses SSO or a credential_process.
func (f awsFiles) keySections() []keySection {
	prefixed := "profile " + f.profileName
	inConfig := prefixed
	if f.profileName == "default" && f.config.sections[prefixed] == nil {
		inConfig = f.profileName
	}
	valid := []keySection{
		{file: f.credentials, section: f.profileName},
		{file: f.config, section: inConfig},
	}
	for _, s := range valid {
		p := s.file.settings(s.section, "", "")
		if p["sso_role_name"].isSet() || p[credentialProcess].isSet() {
			return valid
		}
	}
	return append(valid,
		keySection{file: f.config, section: f.profileName},
		keySection{file: f.credentials, section: prefixed},
	)
}

// staticKeys returns the profile's keys and their place. They all come from one section, because a
// secret or a token fits only its own key ID. The place is "" if the profile has no keys.
func (f awsFiles) staticKeys() (keys credentials.Value, place string, err error) {
	for _, candidate := range f.keySections() {
		place = f.place(candidate.file)
		p := candidate.file.settings(candidate.section, "", place)
		switch id, secret, token := p[keyID], p[secretKey], p[sessionToken]; {
		case id.isSet() && secret.isSet():
			return signingKeys(id, secret, token), place, checkText(id, secret, token)
		case err == nil && (id.isSet() || secret.isSet()):
			err = badSettings(place+" has only one of "+keyID+" and "+secretKey, nil)
		}
	}
	return credentials.Value{}, "", err
}

// profileKeys reads a profile's static keys for each request, because they may be rotated while a run
// waits. minio-go's own code cuts a secret at # or ;, and fails if the home directory is closed.
type profileKeys struct{ options Options }

func (profileKeys) IsExpired() bool { return true }

func (k profileKeys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

// Retrieve reports a bad content as a plain error, which is retried. The file was valid when the
// client was made, so it may be half written now.
func (k profileKeys) Retrieve() (credentials.Value, error) {
	files, err := k.options.readAWSFiles()
	if isA[*fs.PathError](err) {
		return credentials.Value{}, err
	}
	if err != nil {
		return credentials.Value{}, errors.New(err.Error())
	}
	keys, place, err := files.staticKeys()
	if err != nil || place == "" {
		return credentials.Value{}, errors.New("it no longer has a valid pair of keys")
	}
	return keys, nil
}

// ssoKeys gets the keys of an SSO profile from minio-go, which parses both files again in its own way.
type ssoKeys struct {
	credentials.FileAWSCredentials
	files  awsFiles
	origin string
}

func newSSO(files awsFiles, role setting) keySource {
	keys := &ssoKeys{files: files, origin: role.origin}
	keys.Profile = files.profileName
	return keySource{keys, role.origin}
}

func (s *ssoKeys) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := s.FileAWSCredentials.RetrieveWithCredContext(cc)
	if err == nil && keys.AccessKeyID == "" { // minio-go would send anonymous requests
		return keys, badSettings(s.origin+" gave no credentials", nil, "write the names of the SSO settings in lower case")
	}
	if err == nil {
		return keys, nil
	}
	// An error of minio-go's parser quotes lines, which may contain the secret of another profile.
	for _, file := range s.files.both() {
		if _, syntaxErr := ini.Load(file.path); syntaxErr != nil && file.skipped == nil {
			return keys, badSettings(file.path+" cannot be parsed for SSO with the profile "+s.Profile, nil,
				"save it as UTF-8, with [section] or name = value in each line, and quote a value that begins with a backtick")
		}
	}
	return keys, err
}
