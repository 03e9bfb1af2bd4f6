package cli

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
)

func certificate(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: certificate CERT KEY TIME")
	}
	lasts, err := time.ParseDuration(args[2])
	ts.Check(err)
	ts.Check(apitest.WriteCertificate(ts.MkAbs(args[0]), ts.MkAbs(args[1]), time.Now().Add(lasts)))
}

// nginxProgram returns the path of nginx, which Debian keeps off the path of users.
func nginxProgram() (string, error) {
	if path, err := exec.LookPath("nginx"); err == nil {
		return path, nil
	}
	return exec.LookPath("/usr/sbin/nginx")
}

// nginxConfig has the directory, the address and the block of the manual.
const nginxConfig = `daemon off; master_process off; pid %[1]s/nginx.pid; events {}
http {
	access_log off; proxy_temp_path %[1]s/t1; client_body_temp_path %[1]s/t2; fastcgi_temp_path %[1]s/t3; uwsgi_temp_path %[1]s/t4; scgi_temp_path %[1]s/t5;
	server { listen %[2]s ssl; ssl_certificate %[1]s/proxy.pem; ssl_certificate_key %[1]s/proxy.key;
%[3]s
	}
}`

// nginx uses the files proxy.pem, proxy.key and users of the script.
func nginx(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: nginx DIR")
	}
	node, err := api.ReadNodeFile(ts.MkAbs(args[0]))
	ts.Check(err)
	block := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindStringSubmatch(ts.ReadFile(ts.Getenv("MANUAL")))[1]
	block = strings.NewReplacer(defaultAPI, node.API, "/etc/nginx/logmesh.users", ts.MkAbs("users")).Replace(block)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Check(l.Close())
	ts.Check(os.WriteFile(ts.MkAbs("nginx.conf"), fmt.Appendf(nil, nginxConfig, ts.MkAbs("."), l.Addr(), block), 0o600))
	program, err := nginxProgram()
	ts.Check(err)
	cmd := exec.Command(program, "-e", ts.MkAbs("nginx.log"), "-c", ts.MkAbs("nginx.conf"))
	ts.Check(cmd.Start())
	ts.Defer(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	poll(ts, func() (bool, string) {
		conn, err := net.Dial("tcp", l.Addr().String())
		return err == nil && conn.Close() == nil, fmt.Sprint(err)
	})
	ts.Setenv("PROXY", "https://"+l.Addr().String()+"/logmesh")
}
