package servers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// Galera starts a cluster of n MariaDB servers. args are like those of [MariaDB]. A node that starts
// again joins the others, so one of them must still run.
func Galera(n int, args ...string) (nodes []*Server, err error) {
	library, err := testprogram.Find("libgalera_smm.so", "")
	if err != nil {
		return nil, err
	}
	transfer, err := testprogram.Find("wsrep_sst_rsync", "") // copies the data to a node that joins
	if err != nil {
		return nil, err
	}
	addresses := make([]string, 3*n)
	for i := range addresses {
		port, err := FreePort()
		if err != nil {
			return nil, err
		}
		addresses[i] = loopback(port)
	}
	group, incremental, snapshot := addresses[:n], addresses[n:2*n], addresses[2*n:]

	for i := range n {
		spec := mariaDB(slices.Concat([]string{
			"--binlog-format=ROW", "--innodb-autoinc-lock-mode=2",
			"--wsrep-on=ON", "--wsrep-provider=" + library, "--wsrep-node-address=127.0.0.1",
			"--wsrep-cluster-address=gcomm://" + strings.Join(group, ","),
			"--wsrep-sst-method=rsync", "--wsrep-sst-receive-address=" + snapshot[i],
			fmt.Sprintf("--wsrep-provider-options=gmcast.listen_addr=tcp://%s;ist.recv_addr=%s;gcache.size=16M",
				group[i], incremental[i]),
		}, args)...)
		spec.env = append(testprogram.Command(transfer).Env, "PATH="+filepath.Dir(transfer)+":"+os.Getenv("PATH"))
		join := spec.args
		spec.args = func(s *Server) []string {
			if len(nodes) == 0 {
				return append(join(s), "--wsrep-new-cluster")
			}
			return join(s)
		}
		node, err := start(spec)
		if err != nil {
			return nil, errors.Join(err, stopAll(nodes))
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}
