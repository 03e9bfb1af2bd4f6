package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// resource has the parts of the resources of Kubernetes that the tests check.
type resource struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		PublishNotReadyAddresses bool   `yaml:"publishNotReadyAddresses"`
		PodManagementPolicy      string `yaml:"podManagementPolicy"`
		ServiceName              string `yaml:"serviceName"`
		Replicas                 int
		Template                 struct {
			Spec struct {
				Containers []container
				Security   security `yaml:"securityContext"`
				Volumes    []map[string]any
			}
		}
	}
}

type container struct {
	Args           []string
	Security       security `yaml:"securityContext"`
	Env            []struct{ Name, Value string }
	ReadinessProbe probe `yaml:"readinessProbe"`
	LivenessProbe  probe `yaml:"livenessProbe"`
	Lifecycle      struct {
		PreStop probe `yaml:"preStop"`
	}
}

type security struct {
	NonRoot      bool                  `yaml:"runAsNonRoot"`
	User         int                   `yaml:"runAsUser"`
	Seccomp      struct{ Type string } `yaml:"seccompProfile"`
	Escalation   *bool                 `yaml:"allowPrivilegeEscalation"`
	Capabilities struct{ Add, Drop []string }
}

type probe struct{ Exec struct{ Command []string } }

// resources returns the resources in a file, by their kinds.
func resources(t *testing.T, name string) map[string]resource {
	f, err := os.Open(filepath.Join(deployDir, "kubernetes", name))
	require.NoError(t, err)
	defer f.Close()
	out := map[string]resource{}
	for d := yaml.NewDecoder(f); ; {
		var r resource
		if err := d.Decode(&r); errors.Is(err, io.EOF) {
			return out
		}
		require.NoError(t, err)
		out[r.Kind] = r
	}
}

// pod returns the settings with which the container in a pod runs the program, and checks the commands of its probes.
func pod(t *testing.T, r resource, name string) *app {
	c := r.Spec.Template.Spec.Containers[0]
	environ := imageEnv(t)
	for _, v := range c.Env {
		environ = append(environ, v.Name+"="+strings.ReplaceAll(v.Value, "$(POD)", name))
	}
	for _, p := range []probe{c.ReadinessProbe, c.LivenessProbe, c.Lifecycle.PreStop} {
		if words := p.Exec.Command; len(words) > 0 {
			require.Equal(t, "/logmesh", words[0])
			requireCommand(t, words[1:])
		}
	}
	require.Equal(t, []string{"/logmesh", "status", "--ready"}, c.ReadinessProbe.Exec.Command)
	return parsed(t, c.Args, environ, "")
}

// The pods of the StatefulSet find each other under the names that they announce.
func TestKubernetesVoters(t *testing.T) {
	all := resources(t, "voters.yaml")
	service, set := all["Service"], all["StatefulSet"]
	require.True(t, service.Spec.PublishNotReadyAddresses)
	require.Equal(t, "Parallel", set.Spec.PodManagementPolicy)
	require.Equal(t, service.Metadata.Name, set.Spec.ServiceName)
	for i := range set.Spec.Replicas {
		a := pod(t, set, fmt.Sprintf("%s-%d", set.Metadata.Name, i))
		require.True(t, a.flags.member.Found)
		require.Len(t, a.flags.join, set.Spec.Replicas)
		require.Len(t, a.flags.node.Announce, 1)
		require.Equal(t, a.flags.node.Announce[0]+"/tcp/4001", a.flags.join[i])
		require.Equal(t, []string{"/ip4/0.0.0.0/tcp/4001"}, a.flags.node.Listen)
	}
}

func TestKubernetesReplicas(t *testing.T) {
	voters := pod(t, resources(t, "voters.yaml")["StatefulSet"], "logmesh-0")
	a := pod(t, resources(t, "replicas.yaml")["Deployment"], "x")
	require.True(t, a.flags.member.Ephemeral)
	require.False(t, a.flags.member.Found)
	require.Equal(t, "replica", a.flags.role)
	require.Equal(t, voters.flags.join, a.flags.join)
}

// The pods have what the standard "restricted" of pod security demands.
func TestKubernetesRestricted(t *testing.T) {
	for _, r := range []resource{resources(t, "voters.yaml")["StatefulSet"], resources(t, "replicas.yaml")["Deployment"]} {
		pod := r.Spec.Template.Spec
		require.True(t, pod.Security.NonRoot)
		require.NotZero(t, pod.Security.User)
		require.Equal(t, "RuntimeDefault", pod.Security.Seccomp.Type)
		for _, c := range pod.Containers {
			require.Equal(t, new(false), c.Security.Escalation)
			require.Equal(t, []string{"ALL"}, c.Security.Capabilities.Drop)
			require.Empty(t, c.Security.Capabilities.Add)
		}
		for _, volume := range pod.Volumes {
			for kind := range volume {
				require.Contains(t, []string{"name", "emptyDir", "secret"}, kind)
			}
		}
	}
}
