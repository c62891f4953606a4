package kubernetes_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// TestPodsOfTheRecipe checks that Pod Security admits the pods, and that they work with a read-only root.
func TestPodsOfTheRecipe(t *testing.T) {
	if !*kubeAPIServer {
		t.Skip("needs -kube-apiserver")
	}
	s := realServer{sharedServer.For(t)}
	namespace := fmt.Sprint("restricted-", namespaces.Add(1))
	s.create(t, "/api/v1/namespaces", "metadata: {name: "+namespace+", labels: {pod-security.kubernetes.io/enforce: restricted}}")
	s.create(t, "/api/v1/namespaces/"+namespace+"/serviceaccounts", "metadata: {name: default}")
	image := buildImage(t)
	for _, file := range []string{"shop.yaml", "shop-cron.yaml", "backup.yaml"} {
		t.Run(file, func(t *testing.T) {
			text, err := os.ReadFile("../../examples/deploy/" + file)
			if err != nil {
				t.Fatal(err)
			}
			m := regexp.MustCompile(`(?s)(apiVersion: (\S+)\nkind: (\w+).*)`).FindStringSubmatch(string(text))
			if m == nil {
				t.Fatal("the file has no manifest")
			}
			path := "/apis/" + m[2] + "/namespaces/" + namespace + "/" + strings.ToLower(m[3]) + "s"
			spec := decode[workload](t, s.create(t, path+"?dryRun=All&fieldValidation=Strict", m[1])).podSpec()
			s.create(t, "/api/v1/namespaces/"+namespace+"/pods?dryRun=All", "metadata: {name: pod}\nspec: "+string(spec))
			runWithReadOnlyRoot(t, image, decode[podSpec](t, spec))
		})
	}
}

// A workload is a Deployment, a CronJob or a Job.
type workload struct {
	Spec struct {
		JobTemplate *workload
		Template    struct{ Spec json.RawMessage }
	}
}

func (w workload) podSpec() json.RawMessage {
	if job := w.Spec.JobTemplate; job != nil {
		return job.podSpec()
	}
	return w.Spec.Template.Spec
}

type podSpec struct {
	Containers []struct {
		Command         []string
		SecurityContext struct{ ReadOnlyRootFilesystem bool }
		VolumeMounts    []struct {
			MountPath string
			ReadOnly  bool
		}
	}
}

func decode[T any](t *testing.T, text []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// buildImage returns a folder with the files that the pods need. Their work prints "active".
func buildImage(t *testing.T) string {
	t.Helper()
	image := t.TempDir()
	for name, text := range map[string]string{
		"backup":  "#!/bin/sh\nmktemp && simba checkpoint save 1 && echo active\n",
		"crontab": "# simba: exclusive\n@every 1s backup >/proc/$SIMBA_PID/fd/1\n",
	} {
		if err := os.WriteFile(filepath.Join(image, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("go", "build", "-o", image, "../../cmd/simba", "../../examples/service").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return image
}

// runWithReadOnlyRoot runs the command of a pod as PID 1, until it works. It can write only to the
// pod's volumes, and to a SQLite store in /mnt.
func runWithReadOnlyRoot(t *testing.T, image string, pod podSpec) {
	container := pod.Containers[0]
	if !container.SecurityContext.ReadOnlyRootFilesystem {
		t.Fatal("the root is writable")
	}
	script := `mount --bind "$0" /mnt; mount -t tmpfs -o ro none /tmp; mount -o remount,bind,ro /; cd /; `
	for _, m := range container.VolumeMounts {
		if !m.ReadOnly {
			script += "mount -t tmpfs none " + m.MountPath + "; "
		}
	}
	script += "exec " + strings.NewReplacer("/etc/shop", "/mnt", "0.0.0.0:8080", "127.0.0.1:0").Replace(strings.Join(container.Command, " "))
	isolation := []string{"--user", "--map-root-user", "--pid", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(isolation, "true")...).CombinedOutput(); err != nil {
		t.Skipf("the pod is admitted, but cannot run without namespaces: %v: %s", err, out)
	}
	cmd := exec.Command("unshare", append(isolation, "sh", "-ec", script, image)...)
	cmd.Env = []string{"PATH=/mnt:/usr/bin:/bin", "SIMBA_STORE=sqlite:/mnt/leases.db"}
	p := testprocess.Start(t, cmd)
	p.SkipTo("active")
	if log := p.Stderr.String(); strings.Contains(log, "read-only") {
		t.Errorf("the log has:\n%s", log)
	}
}
