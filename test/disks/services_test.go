//go:build slow

package disks

import (
	"encoding/base64"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// installServers does what the scripts of Debian's packages do, and turns on MariaDB's binary log.
// It leaves out the help texts and the sys schema, which are slow to load.
const installServers = `useradd --system --user-group mysql && useradd --system --user-group nats &&
	ln -s mariadb.cnf /etc/mysql/my.cnf && touch /etc/mysql/debian.cnf && ln -sf /bin/true /etc/mysql/debian-start &&
	printf '[mariadbd]\nlog_bin\ninnodb_log_file_size=4M\ninnodb_buffer_pool_size=16M\n' >/etc/mysql/conf.d/test.cnf &&
	truncate -s 0 /usr/share/mysql/{fill_help_tables,mysql_sys_schema}.sql &&
	install -d -o mysql /run/mysqld && mariadb-install-db --user=mysql --skip-test-db --skip-name-resolve`

// updateRows puts card numbers into the undo log. The checkpoint writes that to disk before it is purged.
const updateRows = `mariadb -e "CREATE TABLE shop.updated (id INT PRIMARY KEY, number CHAR(30));
	INSERT INTO shop.updated SELECT seq, '` + cardNumber + `' FROM shop.seq_1_to_200;
	BEGIN; UPDATE shop.updated SET number = 'replaced'; SET GLOBAL innodb_log_checkpoint_now = ON; COMMIT"`

// natsRequest defines a shell function that prints NATS's reply: nats SUBJECT BODY
const natsRequest = `nats() {
	until (: <>/dev/tcp/127.0.0.1/4222) 2>/dev/null; do systemctl -q is-active nats-server || return; sleep 1; done
	{ printf 'CONNECT {}\r\nSUB reply 1\r\nPUB %s reply %d\r\n%s\r\n' "$1" ${#2} "$2" >&0; grep -m1 '^{'; } <>/dev/tcp/127.0.0.1/4222
}`

// checkServers follows the pages of MariaDB and NATS. The access key of NATS is sealed.
func (s *site) checkServers() {
	s.run(installServers)
	s.run(natsRequest)
	mariadb := s.configureServer(manual.MariaDB, "mariadb")
	nats := s.configureServer(manual.Queues, "nats")
	s.sealAccessKey(s.cluster.Run("kmsd", "app", "rotate", "nats"), "kmsd-disk@", "nats-server", "/disk.", "/nats.")
	s.onMachine(manual.MariaDB, "Configure the server")
	s.onMachine(manual.Queues, "Configure the server")
	s.run(updateRows)
	s.onMachine(manual.MariaDB, "Make a physical backup")
	s.run(`mariadb -e "CREATE TABLE shop.plain ENGINE=MyISAM AS SELECT 'stays-readable' AS text"`)
	s.run(`nats '$JS.API.STREAM.CREATE.orders' '{"name": "orders", "retention": "workqueue"}'`)
	contains(s.T, s.run("nats orders "+cardNumber), `"seq":1`)

	s.cluster.SetEnabled(mariadb, false)
	s.cluster.SetEnabled(nats, false)
	s.readFromServers()
	s.run("! systemctl restart mariadb nats-server")
	for _, unit := range []string{"mariadb", "nats-server"} {
		s.run("until systemctl show -P SubState " + unit + " | grep -qxE 'auto-restart|failed'; do sleep 1; done; journalctl --sync")
		contains(s.T, s.run("! systemctl is-failed "+unit+" && journalctl -n 20 -u "+unit), "is disabled")
	}
	found := s.run("grep -rlF -e stays-readable -e " + cardNumber + " /var/lib/mysql /var/backups/mariadb /var/lib/nats/jetstream")
	if strings.TrimSpace(found) != "/var/lib/mysql/shop/plain.MYD" {
		s.Errorf("only the MyISAM table should be plaintext, but these files are:\n%s", found)
	}
	for _, key := range []string{mariadb, nats} {
		s.cluster.SetEnabled(key, true)
		s.cluster.Run("kmsd", "key", "rotate", key)
	}
	s.run("until systemctl -q is-active mariadb && (: <>/dev/tcp/127.0.0.1/4222) 2>/dev/null; do sleep 1; done") // systemd starts them
	s.readFromServers()
	s.onMachine(manual.MariaDB, "Restore a physical backup")
	s.run("test ! -e /var/lib/mysql/shop/plain.MYD") // it is newer than the backup
	s.readFromServers()
}

// configureServer creates a page's key and files, and returns the key's ARN.
func (s *site) configureServer(page, name string) string {
	s.admin.Run(s.T, manual.Steps(manual.Section(s.T, page, "Create the key")))
	inGuest := strings.NewReplacer(s.cluster.Nodes[0].Endpoint, "https://"+guest.HostAddress+":9400", s.cluster.CAFile, "/etc/kmsd/ca.pem")
	s.appendFile("/etc/kmsd/"+name+".env", inGuest.Replace(string(readFile(s.T, filepath.Join(s.admin.Dir, name+".env")))))
	s.run("chmod 600 /etc/kmsd/" + name + ".env; chmod 644 /etc/kmsd/ca.pem")
	s.writeFiles(manual.Read(s.T, page))
	described, err := s.cluster.KMS().DescribeKey(s.Context(), &kms.DescribeKeyInput{KeyId: new("alias/" + name)})
	check(s.T, err)
	return *described.KeyMetadata.Arn
}

func (s *site) readFromServers() {
	s.Helper()
	contains(s.T, s.run("mariadb -e 'SELECT * FROM shop.cards'"), cardNumber)
	contains(s.T, s.run(`nats '$JS.API.STREAM.MSG.GET.orders' '{"seq": 1}'`), base64.StdEncoding.EncodeToString([]byte(cardNumber)))
}

// writeFiles adds each ini block of a text to the file that the line above it names.
func (s *site) writeFiles(text string) {
	for _, file := range regexp.MustCompile("`(/\\S+)`.*:\n\n```ini\n([^`]*)").FindAllStringSubmatch(text, -1) {
		s.appendFile(file[1], file[2])
	}
}

func (s *site) appendFile(path, text string) {
	s.run("mkdir -p " + filepath.Dir(path) + " && cat >>" + path + " <<'END'\n" + text + "END")
}
