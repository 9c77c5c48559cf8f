//go:build slow

package adoption

import (
	"fmt"
	"os"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// testWebServer needs the CA of testCodeSigning.
func testWebServer(u *user, round int) {
	section := manual.Section(u, manual.Signing, "Serve TLS with nginx")
	keys, rest, _ := strings.Cut(section, "```sh")
	u.shell.Run(u, manual.Steps(keys))

	// The workers' user may be unable to enter the directories that hold the test's files.
	run, err := os.MkdirTemp("/run", "kmsd-web")
	u.check(err)
	u.Cleanup(func() { os.RemoveAll(run) })
	u.run(0, "cp $(command -v kmsd) "+run+"; cp $AWS_CA_BUNDLE "+run+"/ca.pem; chown -R kmsd-web "+run+"; chmod 755 "+run)
	address := testport.Addr(u)
	const endpoints = "https://kms1.example.com:9400,https://kms2.example.com:9400,https://kms3.example.com:9400"
	u.shell.Replace = append(u.shell.Replace, "/run/kmsd-web/", run+"/", endpoints, strings.Join(u.cluster.Endpoints(), ","), "www.example.com:443", address)
	startAgent := func() *realcluster.Daemon {
		command := "set -a; . ./web.env; HOME=" + run + " AWS_CA_BUNDLE=" + run + "/ca.pem; exec setpriv --reuid kmsd-web " + run + "/" + manual.Block(u, section, "sh")
		agent := realcluster.StartDaemon(u, u.command(command))
		u.await(agent, "listening")
		return agent
	}
	agent := startAgent()
	u.run(1, "setpriv --reuid nobody /usr/bin/python3 -c 'import socket; socket.socket(socket.AF_UNIX).connect(\""+run+"/agent.sock\")'", "Permission denied")

	temporary := ""
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		temporary += kind + "_temp_path " + run + ";"
	}
	config := strings.NewReplacer("listen 443", "listen "+address, "/etc/nginx/", u.shell.Dir+"/", "http {", "http { access_log off; "+temporary)
	u.write("nginx.conf", "daemon off; pid nginx.pid; error_log stderr notice;\n"+config.Replace(manual.Block(u, section, "nginx")))
	steps := manual.Steps(rest)
	exports, request := steps[0].Command+steps[1].Command, steps[3:]
	startNginx := func() *realcluster.Daemon {
		nginx := realcluster.StartDaemon(u, u.command(exports+"exec nginx -e stderr -p $PWD -c nginx.conf"))
		u.await(nginx, "start worker process ")
		return nginx
	}
	nginx := startNginx()
	defer func() { _ = nginx.Stop() }() // the end of the test would kill the master, and leave its workers
	u.shell.Run(u, request)

	u.run(0, exports+"nginx -e stderr -p $PWD -c nginx.conf -s reload")
	u.await(nginx, "exited with code 0")
	u.shell.Run(u, request)
	u.wantSignatures(fmt.Sprint("web", round), 2)

	node := u.cluster.Nodes[0] // the one that the agent uses
	u.cluster.Kill(node)
	u.shell.Run(u, request)
	u.run(0, strings.Replace(request[0].Command, "-brief", "-brief -tls1_2 -sigalgs RSA+SHA256", 1), "TLSv1.2")
	u.cluster.Restart(node)

	u.check(agent.Stop())
	startAgent()
	u.run(1, request[0].Command)
	u.check(nginx.Stop())
	nginx = startNginx()
	u.shell.Run(u, request)
	u.wantSignatures(fmt.Sprint("web", round), 5)
}
