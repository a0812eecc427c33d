package queen_test

import (
	"os/exec"
	"testing"

	"queen/queentest"
)

func TestAForkHasTheStateOfItsArchiveBeforeAnEntry(t *testing.T) {
	t.Parallel()
	archive, anyDisk := t.TempDir(), queentest.Setting("QUEEN_RAFT_DISK_HIGH_PCT", "100")
	is(t, exec.Command("tar", "-xf", "../../../tests/compatibility/archive.tar.zst", "-C", archive).Run(), nil)
	placement := queentest.Setting("QUEEN_TENANT_GROUPS", "00000000-0000-0000-0000-000000000001=0") // as in the source
	b := start(t, anyDisk, placement, queentest.Fork(archive, "--before-entry=0:8"))
	equal(t, queentest.Value[int](b, "values", "round"), 3)
}
