package users

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// printNames writes the names of all users or roles.
func printNames(p *client.Printer, kind string, names []string, r client.Response) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		p.HeaderFields(r.GetHeader())
		fmt.Fprintf(p.W, "%q :", kind)
		for _, name := range names {
			fmt.Fprintf(p.W, " %q", name)
		}
		fmt.Fprintln(p.W)
	case "table":
		var rows [][]string
		for _, name := range names {
			rows = append(rows, []string{name})
		}
		p.Table([]string{strings.TrimSuffix(kind, "s")}, rows)
	default:
		for _, name := range names {
			p.Linef("%s", name)
		}
	}
	return nil
}

func printUser(p *client.Printer, name string, r *pb.AuthUserGetResponse) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		return printNames(p, "Roles", r.Roles, r)
	case "table":
		p.Table([]string{"user", "roles"}, [][]string{{name, strings.Join(r.Roles, ", ")}})
	default:
		p.Linef("User: %s", name)
		p.Linef("%s", strings.Join(append([]string{"Roles:"}, r.Roles...), " "))
	}
	return nil
}

func printRole(p *client.Printer, name string, r *pb.AuthRoleGetResponse) error {
	if p.Format == "json" {
		return p.JSON(r)
	}
	p, flush := p.Buffered()
	defer flush()
	switch p.Format {
	case "fields":
		p.HeaderFields(r.Header)
		for _, perm := range r.Perm {
			fmt.Fprintf(p.W, "%q :  %s\n", "PermType", perm.PermType)
			p.QuotedField("Key", string(perm.Key))
			p.QuotedField("RangeEnd", string(perm.RangeEnd))
		}
	case "table":
		var rows [][]string
		for _, perm := range r.Perm {
			rows = append(rows, []string{strings.ToLower(perm.PermType.String()), permissionText(perm)})
		}
		p.Table([]string{"may", "keys"}, rows)
	default:
		if p.AsTool && name == "root" && len(r.Perm) == 0 {
			r.Perm = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
		}
		p.Linef("Role %s", name)
		fmt.Fprintln(p.W, "KV Read:")
		printPermissions(p, r.Perm, authpb.Permission_WRITE)
		fmt.Fprintln(p.W, "KV Write:")
		printPermissions(p, r.Perm, authpb.Permission_READ)
	}
	return nil
}

func printPermissions(p *client.Printer, all []*authpb.Permission, except authpb.Permission_Type) {
	for _, perm := range all {
		if perm.PermType != except {
			fmt.Fprint(p.W, "\t")
			p.Linef("%s", permissionText(perm))
		}
	}
}

// permissionText returns the keys of a permission as etcdctl writes them.
func permissionText(perm *authpb.Permission) string {
	if len(perm.RangeEnd) == 0 {
		return string(perm.Key)
	}
	text := rangeText(string(perm.Key), string(perm.RangeEnd))
	if len(perm.Key) > 0 && bytes.Equal(client.PrefixEnd(perm.Key), perm.RangeEnd) {
		text += fmt.Sprintf(" (prefix %s)", perm.Key)
	}
	return text
}

func rangeText(key, end string) string {
	if end == "\x00" {
		return fmt.Sprintf("[%s, <open ended>", key)
	}
	return fmt.Sprintf("[%s, %s)", key, end)
}

func printAuthStatus(p *client.Printer, r *pb.AuthStatusResponse) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		p.HeaderFields(r.Header)
		p.Field("Enabled", r.Enabled)
		p.Field("AuthRevision", r.AuthRevision)
	case "table":
		p.Table([]string{"enabled", "revision"}, [][]string{{fmt.Sprint(r.Enabled), fmt.Sprint(r.AuthRevision)}})
	default:
		fmt.Fprintf(p.W, "Authentication Status: %v\nAuthRevision: %d\n", r.Enabled, r.AuthRevision)
	}
	return nil
}
