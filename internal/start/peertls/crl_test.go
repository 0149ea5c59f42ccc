package peertls

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConversionOfAPEMListQuotesItsPath(t *testing.T) {
	path := filepath.Join(t.TempDir(), "my list.pem")
	require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL"}), 0o600))
	assert.Contains(t, revoked(path, nil, 6), "openssl crl -in '"+path+"' ")
}
