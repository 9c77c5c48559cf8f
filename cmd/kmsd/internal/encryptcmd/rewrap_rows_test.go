package encryptcmd_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
)

const (
	rowsInside = "rewrap --rows --profile target"
	rowsByPair = rowsInside + " --from-profile source"
	rowsByName = rowsByPair + " --from-key shop --key shop"
	// secret begins each row's plaintext.
	secret = "swordfish"
)

func dataKey(id int) string {
	return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s%023d", secret, id))
}

func rowLine(id int, ciphertext any) string {
	return fmt.Sprintf(`{"id" : %d, "ciphertext" : %q, "context" : {"order" : "%[1]d"}}`+"\n", id, ciphertext)
}

// export returns rows under a key.
func (s *side) export(key string, ids ...int) (lines string) {
	for _, id := range ids {
		out := s.must("Encrypt", obj{"KeyId": key, "Plaintext": dataKey(id), "EncryptionContext": obj{"order": fmt.Sprint(id)}})
		lines += rowLine(id, out["CiphertextBlob"])
	}
	return lines
}

func (s *side) pair(key, original string) {
	s.must("TagResource", obj{"KeyId": key, "Tags": []obj{{"TagKey": "kmsd:source-key", "TagValue": original}}})
}

// apply checks that the output has exactly these rows under a key of the target, and returns their next export.
func (m *move) apply(output, key string, ids ...int) (fresh string) {
	m.Helper()
	var got []int
	for line := range strings.Lines(output) {
		var row struct {
			ID        int
			Rewrapped string
			Context   obj
		}
		m.must(json.Unmarshal([]byte(line), &row))
		out := m.target.must("Decrypt", obj{"KeyId": key, "CiphertextBlob": row.Rewrapped, "EncryptionContext": row.Context})
		m.equal(out["Plaintext"], dataKey(row.ID))
		got = append(got, row.ID)
		fresh += rowLine(row.ID, row.Rewrapped)
	}
	m.equal(got, ids)
	return fresh
}

type counts = encryptcmd.RowCounts

func (m *move) check(code int, line, stdin string, want counts, texts ...string) {
	m.Helper()
	m.source.takeCalls()
	var got counts
	m.must(json.Unmarshal([]byte(m.run(code, line+" --check", stdin, texts...)), &got))
	m.equal(got, want)
	m.equal(m.source.takeCalls(), "map[]")
}

func TestRowsMoveBetweenServices(t *testing.T) {
	for _, direction := range []string{"from AWS", "to AWS", "between clusters"} {
		t.Run(direction, func(t *testing.T) {
			withMove(t, func(m *move) {
				m.source.likeAWS = direction == "from AWS"
				m.target.likeAWS = direction == "to AWS"
				if m.target.likeAWS {
					m.source.pair(m.source.key, m.target.key)
				} else {
					m.target.pair(m.target.key, m.source.key)
				}
				old := m.source.export(m.source.key, 1, 2, 1<<63-1)
				rest := m.target.export(m.target.key, 4, 5, 6) + `{"ciphertext":null}` + "\n\n" + rowLine(8, "")
				for _, line := range []string{rowsByPair, rowsByName} {
					m.check(1, line, old+rest, counts{Done: 3, Remaining: 3, Empty: 2, Keys: map[string]int{m.target.key: 3}})
					m.equal(m.run(0, line+" --dry-run", old+rest, "3 to rewrap"), "")
					output := m.run(0, line, old+rest, m.source.key+" -> "+m.target.key+"\n3 rewrapped, 3 already done, 2 empty, 0 failed")
					fresh := m.apply(output, m.target.key, 1, 2, 1<<63-1) + rest
					m.equal(m.run(0, line, fresh), "")
					m.check(0, line, fresh, counts{Done: 6, Empty: 2, Keys: map[string]int{m.target.key: 6}})
				}

				other := m.target.newKey("other")
				stray := m.target.export(other, 1, 2, 3)
				m.check(0, rowsByPair, stray, counts{Done: 3, Keys: map[string]int{other: 3}}, "--from-key OLD --key NEW")
				m.check(1, rowsByName, stray, counts{Failed: 3, Keys: map[string]int{other: 3}})
				m.equal(m.run(1, rowsByName, stray, "another key, "+other, "3 rows failed"), "")
				m.target.must("DisableKey", obj{"KeyId": other})
				m.check(1, rowsByPair, stray, counts{Failed: 3}, "disabled")

				planted := m.source.export(m.source.newKey("payroll"), 1, 2, 3)
				m.equal(m.run(1, rowsByName, planted, "another key", "3 rows failed"), "")
				m.equal(m.run(1, rowsByPair, planted, "has no pair", "3 rows failed"), "")
			})
		})
	}
}

func TestRowsCostWhatTheManualSays(t *testing.T) {
	withMove(t, func(m *move) {
		m.run(0, rowsByName, m.source.export(m.source.key, 1, 2, 3)+m.target.export(m.target.key, 4, 5), "(15 calls)")
		m.equal(m.source.takeCalls(), "map[Decrypt:3 DescribeKey:1]")
		m.equal(m.target.takeCalls(), "map[Decrypt:5 DescribeKey:3 Encrypt:3]")
	})
}

func TestRowsCheckTrustsNoHeader(t *testing.T) {
	withMove(t, func(m *move) {
		done := m.target.export(m.target.key, 1)
		wrong := strings.Replace(done, `"order"`, `"other"`, 1)
		for _, line := range []string{rowsInside, rowsByPair, rowsByName} {
			m.check(1, line, wrong, counts{Failed: 1}, "line 1: the target: the context is wrong")
			m.run(1, line, wrong, "line 1: the target: the context is wrong")
			m.check(1, line, "", counts{}, "no ciphertext")
			m.check(1, line, rowLine(1, ""), counts{Empty: 1}, "no ciphertext")
		}
		m.run(0, rowsInside+" --from-profile deleted --check", done)
		m.target.intercept(func(op string, _, out obj) string {
			if op == "Decrypt" { // as if the source were an account that has shared its key
				out["KeyId"] = m.source.key
			}
			return ""
		})
		m.check(1, rowsByPair, done, counts{Remaining: 1, Keys: map[string]int{m.source.key: 1}})
	})
}

func TestRowsFinishARotationByAlias(t *testing.T) {
	for _, likeAWS := range []bool{false, true} {
		t.Run(fmt.Sprint("opaque=", likeAWS), func(t *testing.T) {
			withMove(t, func(m *move) {
				s := m.target
				s.likeAWS = likeAWS
				old := s.newKey("old")
				payroll := s.newKey("payroll")
				line := rowsInside + " --from-key old --key shop"
				table := s.export(old, 1, 2, 3) + s.export(payroll, 4) + s.export(s.key, 5)
				m.check(1, line, table, counts{Done: 1, Remaining: 3, Failed: 1, Keys: map[string]int{old: 3, payroll: 1, s.key: 1}})
				fresh := m.apply(m.run(1, line, table, "line 4: the ciphertext is under another key"), s.key, 1, 2, 3)
				s.must("DisableKey", obj{"KeyId": old})
				m.check(0, line, fresh, counts{Done: 3, Keys: map[string]int{s.key: 3}})
				m.equal(s.takeCalls(), "map[DescribeKey:6 ReEncrypt:13]")
			})
		})
	}
}

func TestRowsMoveToCurrentMaterial(t *testing.T) {
	withMove(t, func(m *move) {
		s := m.target
		table := s.export(s.key, 1, 2)
		s.must("RotateKeyOnDemand", obj{"KeyId": s.key})
		s.cluster.Until("rotated", func() bool {
			return len(s.must("ListKeyRotations", obj{"KeyId": s.key})["Rotations"].([]any)) > 0
		})
		table += s.export(s.key, 3)
		m.check(1, rowsInside, table, counts{Done: 1, Remaining: 2, Keys: map[string]int{s.key: 3}})
		m.equal(s.takeCalls(), "map[DescribeKey:1 ReEncrypt:3]")
		fresh := m.apply(m.run(0, rowsInside, table, "its current material"), s.key, 1, 2)
		m.check(0, rowsInside, fresh, counts{Done: 2, Keys: map[string]int{s.key: 2}})
		m.source.likeAWS = true
		m.run(1, rowsInside, m.source.export(m.source.key, 1, 2, 3), "--from-profile", "3 rows failed")
	})
}

func TestRowsResolveAliasesOnce(t *testing.T) {
	withMove(t, func(m *move) {
		for _, s := range []*side{m.source, m.target} {
			other := s.newKey("other")
			s.intercept(func(string, obj, obj) string {
				s.must("UpdateAlias", obj{"AliasName": "alias/shop", "TargetKeyId": other})
				return ""
			})
		}
		m.apply(m.run(0, rowsByName, m.source.export(m.source.key, 1, 2)), m.target.key, 1, 2)
	})
}

func TestRowsRefuseCommandLines(t *testing.T) {
	withMove(t, func(m *move) {
		m.target.must("DisableKey", obj{"KeyId": m.target.newKey("off")})
		table := m.source.export(m.source.key, 1)
		for _, c := range [][2]string{
			{rowsInside + " file", "takes no file"},
			{rowsInside + " --key shop", "needs both"},
			{rowsInside + " --from-key shop", "needs both"},
			{rowsInside + " --from-key= --key=", "not a key's name"},
			{rowsInside + " --from-key shop --key " + m.target.key, "the same key"},
			{rowsInside + " --from-key shop --key off", "Disabled"},
			{rowsInside + " --rate=-1", "negative"},
			{rowsInside + " --from-profile= --check", "is empty"},
			{rowsByName + " --from-key a --key b", "takes one"},
			{"rewrap --rows --profile bare --from-profile source", "no endpoint"},
			{"rewrap --rows --profile bare --from-profile source --check", "no endpoint"},
			{"rewrap --key shop --check file", "need --rows"},
			{"rewrap --key shop --rate 500 file", "need --rows"},
			{"rewrap --key shop", `expected "<file> ..."`},
			{"rewrap file", "missing flags: --key"},
		} {
			m.equal(m.run(2, c[0], table, c[1]), "")
		}
		for flag := range strings.FieldsSeq("from-account=111122223333 context=a=b keep-other-keys drop-other-keys drop-foreign-keys allow-format-1 json") {
			m.run(2, rowsByName+" --"+flag, table, "is for files")
		}
		m.equal(m.source.takeCalls(), "map[]")
		m.run(1, rowsInside+" --from-profile target", table, "the same service")
		m.target.pair(m.target.key, m.source.key)
		m.target.pair(m.target.newKey("second"), m.source.key)
		m.equal(m.run(1, rowsByPair, table, "several pairs"), "")
	})
}

func orderOf(in obj) any {
	entries, _ := in["EncryptionContext"].(obj)
	return entries["order"]
}

func TestBadRowsFailAlone(t *testing.T) {
	withMove(t, func(m *move) {
		m.target.intercept(func(op string, in, out obj) string {
			switch fmt.Sprint(op, orderOf(in)) {
			case "Decrypt1":
				time.Sleep(100 * time.Millisecond) // so that later rows finish first
			case "Decrypt7":
				out["Plaintext"] = dataKey(0)
			case "Decrypt8":
				out["KeyId"] = m.source.key
			case "Encrypt9":
				return "AccessDeniedException"
			}
			return ""
		})
		good := m.source.export(m.source.key, 1)
		table := good
		for _, change := range [][2]string{
			{"ciphertext", "dek"}, {`"id"`, `"rewrapped"`}, {`"id"`, `"id":2,"id"`}, {" ", strings.Repeat(" ", 200_000)}, {"context", "ctx"},
		} {
			table += strings.Replace(good, change[0], change[1], 1)
		}
		table += m.source.export(m.source.key, 7, 8, 9, 10) + rowLine(11, secret) + rowLine(12, dataKey(12)) + good[:50]
		output := m.run(1, rowsByName, table, "line 2: it has no field", "line 3: it already has", `line 4: the field "id" is given twice`,
			"line 5: it is longer", `line 6: the source: the field "context" is missing`, "line 7: verifying", "line 8: verifying",
			"line 9: the target: no permission", "line 13: it does not end with }", "11 rows failed",
			"with padding, or it is wrapped in the application's own format", "another service's, or it is wrapped in the application's own format")
		m.apply(output, m.target.key, 1, 10)
	})
}

func TestRowsWaitForThrottlingAndStopWhenAllWouldFail(t *testing.T) {
	withMove(t, func(m *move) {
		table := m.source.export(m.source.key, 1, 2, 3)
		refuse := func(s *side, code string, d time.Duration) {
			end := time.Now().Add(d)
			s.intercept(func(_ string, in, _ obj) string {
				if orderOf(in) == "2" && time.Now().Before(end) {
					return code
				}
				return ""
			})
		}
		refuse(m.source, "ThrottlingException", 10*time.Second)
		m.apply(m.run(0, rowsByName, table, "waiting up to"), m.target.key, 1, 2, 3)
		refuse(m.source, "ThrottlingException", time.Hour)
		m.apply(m.run(1, rowsByName, table, "stopped at line 2: the source"), m.target.key, 1)
		refuse(m.target, "ExpiredTokenException", time.Hour)
		m.equal(m.run(1, rowsByName+" --check", table, "stopped at line 2: the target"), "")

		broken := io.MultiReader(strings.NewReader(m.target.export(m.target.key, 1)), iotest.ErrReader(syscall.EIO))
		code, _ := m.stream(m.Context(), rowsByName+" --check", broken, io.Discard)
		m.equal(code, 1)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestRowsStopWithTheirReader(t *testing.T) {
	withMove(t, func(m *move) {
		table := strings.Repeat(m.source.export(m.source.key, 1), 2000)
		code, stderr := m.stream(m.Context(), rowsByName, strings.NewReader(table), writerFunc(func([]byte) (int, error) {
			time.Sleep(10 * time.Second) // the reader hangs, and then exits
			return 0, syscall.EPIPE
		}))
		time.Sleep(10 * time.Second)
		if calls := m.source.takeCalls()["Decrypt"]; code != 1 || calls > 280 || !strings.Contains(stderr, "broken pipe") {
			m.Errorf("exit code %d after %d rows, want 1 after about 256:\n%s", code, calls, stderr)
		}
	})
}

func TestRowsAreWrittenWholeAndPromptly(t *testing.T) {
	withMove(t, func(m *move) {
		open, exporter := io.Pipe()
		defer exporter.Close()
		table := strings.NewReader(strings.Repeat(m.source.export(m.source.key, 1), 20))
		ctx, interrupt := context.WithCancel(m.Context())
		time.AfterFunc(time.Second, interrupt)
		var lines int
		code, _ := m.stream(ctx, rowsByName, io.MultiReader(table, open), writerFunc(func(p []byte) (int, error) {
			if len(p) > 4096 || !bytes.HasSuffix(p, []byte("}\n")) || ctx.Err() != nil {
				m.Errorf("this write is late, or could be cut within a line: %s", p)
			}
			lines += bytes.Count(p, []byte("\n"))
			return len(p), nil
		}))
		m.equal(code, 1)
		m.equal(lines, 20)
	})
}

func TestRowsArePaced(t *testing.T) {
	withMove(t, func(m *move) {
		table := strings.Repeat(m.source.export(m.source.key, 1), 51)
		timed := func(flags string) time.Duration {
			began := time.Now()
			m.run(0, rowsByName+flags, table)
			return time.Since(began).Truncate(100 * time.Millisecond)
		}
		m.equal(timed(""), 100*time.Millisecond)
		m.equal(timed(" --rate 0"), time.Duration(0))
		_, stderr := m.stream(m.Context(), rowsByName+" --rate 4", strings.NewReader(table), io.Discard)
		m.equal(strings.Count(stderr, " calls)\n"), 3) // after 5, 10 and 12.5 seconds
	})
}
