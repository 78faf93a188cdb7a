package aspen

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAChildProcessInheritsNoDescriptor(t *testing.T) {
	inherited := func() string {
		listing, err := exec.Command("ls", "/proc/self/fd").Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(listing)
	}
	before := inherited()
	_, _, ticket := network(t, 1)
	client, err := ConnectWith(background(t), ticket, ClientOptions{KeyFile: filepath.Join(t.TempDir(), "key")})
	closing(t, client, err)
	if after := inherited(); after != before {
		t.Errorf("the child has descriptors %q, want %q", after, before)
	}
}
