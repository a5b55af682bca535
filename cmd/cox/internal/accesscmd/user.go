package accesscmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

var (
	newPasswordOption = parse.Setting("", "new-password-file", "FILE", "read the new password from the file's first line instead of prompting")
	lifetimeOption    = parse.Setting("", "lifetime", "DURATION", "validity period (default 2160h, 90 days)")
)

func UserVerb() *command.Verb {
	return &command.Verb{
		Name:              "user",
		TimeoutPerRequest: true, ChangesAccess: true, Group: "Access",
		Summary: "manage users, passwords, tokens and role assignments",
		Details: `A client certificate authenticates the user in its common name. New passwords are hashed locally
before they are sent. With --namespace, only users whose roles lie within it can be changed. All
subcommands but rotate need administrator rights.

  user add bob readers
  user role bob readers operators
  user token ci --name builds --output ci.token`,
		Subcommands: []*command.Verb{{
			Name: "add", Args: "NAME [ROLE]…", ArgsMin: 1, ArgsMax: -1,
			Options: []parse.Option{newPasswordOption, parse.Flag("", "no-password", "allow only token or client certificate logins")},
			Summary: "create a user with the given roles",
			Run:     onUser(addUser),
		}, {
			Name: "delete", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Summary: "delete a user",
			Run:     onUser(deleteUser),
		}, {
			Name:    "list",
			Summary: "list the users with their roles and tokens",
			Run:     listUsers, ReadOnly: command.Always,
		}, {
			Name: "password", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Options: []parse.Option{newPasswordOption},
			Summary: "change a user's password",
			Run:     onUser(changePassword),
		}, {
			Name: "token", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Options: []parse.Option{
				parse.Setting("", "name", "TOKEN", `token name (default "default")`),
				lifetimeOption,
				parse.Setting("", "output", "FILE", "write the token to a file that only you can read, instead of printing it"),
				parse.Setting("", "revoke", "TOKEN", "revoke the named token"),
			},
			Summary: "issue or revoke a token",
			Details: `Prints a new token for use with --token-file or COX_TOKEN_FILE. It is shown only once.

  user token ci --name builds --output ci.token
  user token ci --revoke builds`,
			Run: onUser(userToken),
		}, {
			Name: "rotate",
			Options: []parse.Option{
				parse.Setting("", "name", "TOKEN", "token name (default: the token in use)"),
				lifetimeOption,
				parse.Setting("", "grace", "DURATION", "how long the previous secret stays valid (default 1h)"),
			},
			Summary: "print a new secret for your own token",
			Details: `Needs no administrator rights. It extends the token only if you are a member of a namespace, and
reports the expiry on stderr.

  umask 077
  cox --token-file ci.token user rotate > new.token && mv new.token ci.token`,
			Run: rotateToken,
		}, {
			Name: "role", Args: "NAME [ROLE]…", ArgsMin: 1, ArgsMax: -1,
			Options: []parse.Option{
				parse.Flag("", "no-roles", "remove all roles"),
				parse.Flag("", "force", "move the user to another etcd keyspace although the old one has leases"),
			},
			Summary: "replace a user's roles, or print them if none are given",
			Run:     onUser(userRoles), ReadOnly: printsRoles,
		}},
	}
}

type UserRecord struct {
	User     string        `json:"user"`     // the user's name
	Roles    []string      `json:"roles"`    // the user's roles
	Password bool          `json:"password"` // true if the user has a password
	Tokens   []TokenRecord `json:"tokens"`   // the user's tokens

	done string
}

type TokenRecord struct {
	Name  string `json:"name"`   // the token's name
	EndMS int64  `json:"end_ms"` // its expiry time
}

func newUserRecord(u access.UserRecord, done string) *UserRecord {
	r := &UserRecord{User: u.Name, Roles: append([]string{}, u.Roles...), Password: u.Password != "", Tokens: []TokenRecord{}, done: done}
	for _, t := range u.Tokens {
		r.Tokens = append(r.Tokens, TokenRecord{t.Name, t.EndMS})
	}
	return r
}

func (r *UserRecord) PrintText(o *render.Output) { o.Printf("%s\n", r.done) }

type UsersRecord struct {
	Users []*UserRecord `json:"users"` // the users
}

func (r *UsersRecord) PrintText(o *render.Output) {
	rows := [][]string{{"user", "password", "roles", "tokens"}}
	for _, u := range r.Users {
		password, tokens := "no", []string{}
		if u.Password {
			password = "yes"
		}
		for _, t := range u.Tokens {
			tokens = append(tokens, t.Name+" until "+time.UnixMilli(t.EndMS).Format(time.DateOnly))
		}
		rows = append(rows, []string{u.User, password, strings.Join(u.Roles, " "), strings.Join(tokens, ", ")})
	}
	o.PrintTable("", rows)
}

type NewTokenRecord struct {
	User  string `json:"user"`  // the user's name
	Name  string `json:"name"`  // the token's name
	Token string `json:"token"` // the secret
}

func (r *NewTokenRecord) PrintText(o *render.Output) { o.Printf("%s\n", r.Token) }

// onUser returns the run function of a subcommand whose first argument is a user's name.
func onUser(run func(c *command.Call, name string) error) func(*command.Call) error {
	return func(c *command.Call) error {
		if err := access.CheckName(c.Args[0]); err != nil {
			return c.Misuse("%s: %v", c.Name(), err)
		}
		return run(c, c.Args[0])
	}
}

func printsRoles(c *command.Call) bool { return len(c.Args) == 1 && !c.Has("no-roles") }

func userRoles(c *command.Call, name string) error {
	roles := c.Args[1:]
	switch {
	case printsRoles(c):
		return showUser(c, name)
	case len(roles) > 0 && c.Has("no-roles"):
		return c.Misuse("--no-roles cannot be used with ROLE")
	}
	return changeUser(c, name, "Changed the roles of "+name, roles, func(users admin.Users) error { return setRoles(c, users, name, roles) })
}

func changePassword(c *command.Call, name string) error {
	password, err := newPassword(c, name)
	if err != nil {
		return err
	}
	return changeUser(c, name, "Changed the password of "+name, nil, func(users admin.Users) error { return users.SetPassword(c.Ctx, name, password) })
}

func deleteUser(c *command.Call, name string) error {
	users, err := usersFor(c, name)
	if err != nil {
		return err
	}
	if err := users.Delete(c.Ctx, name); err != nil {
		return err
	}
	return c.Print(&DeletedAccountRecord{User: name, Deleted: true})
}

func listUsers(c *command.Call) error {
	a, err := readAccounts(c)
	if err != nil {
		return err
	}
	all, err := a.users.All(c.Ctx)
	if err != nil {
		return err
	}
	r := &UsersRecord{[]*UserRecord{}}
	for _, u := range all {
		if a.listsUser(u) {
			r.Users = append(r.Users, newUserRecord(u, ""))
		}
	}
	return c.Print(r)
}

// showUser prints one user, in the same table format as [listUsers].
func showUser(c *command.Call, name string) error {
	a, err := readAccounts(c)
	if err != nil {
		return err
	}
	u, err := a.users.Get(c.Ctx, name)
	if err != nil {
		return err
	}
	if len(u.Roles) > 0 && !a.listsUser(u) {
		return c.Endpoint().Outside("user " + name)
	}
	if r := newUserRecord(u, ""); c.Out.JSON {
		return c.Print(r)
	} else {
		return c.Print(&UsersRecord{[]*UserRecord{r}})
	}
}

// changeUser changes a user and prints the result. roles are those that change assigns.
func changeUser(c *command.Call, name, done string, roles []string, change func(admin.Users) error) error {
	users, err := usersFor(c, name, roles...)
	if err != nil {
		return err
	}
	before, _ := users.Get(c.Ctx, name) // the error is ignored because change would report it too
	if err := change(users); err != nil {
		return err
	}
	u, err := users.Get(c.Ctx, name)
	if errors.Is(err, client.ErrAuthFailed) && before.Name == name {
		// The change replaced the password or revoked the token that this connection uses, so the
		// user cannot be read again. Show the earlier record instead, without the revoked token.
		before.Tokens = slices.DeleteFunc(before.Tokens, func(t access.Token) bool { return t.Name == c.Values["revoke"] })
		u, err = before, nil
	}
	if err != nil {
		return err
	}
	return c.Print(newUserRecord(u, done))
}

func setRoles(c *command.Call, users admin.Users, name string, roles []string) error {
	u, err := users.Get(c.Ctx, name)
	if err != nil {
		return err
	}
	warning, err := checkKeyspaceMove(c, u, roles)
	if err != nil {
		return err
	}
	if err := users.Put(c.Ctx, name, roles...); err != nil {
		return err
	}
	if warning != "" {
		c.Out.Note("warning: %s", warning)
	}
	return nil
}

func addUser(c *command.Call, name string) error {
	roles := c.Args[1:]
	var password client.Secret
	if !c.Has("no-password") {
		var err error
		if password, err = newPassword(c, name); err != nil {
			return err
		}
	} else if c.Has(newPasswordOption.Long) {
		return c.Misuse("--no-password cannot be used with --new-password-file")
	}
	return changeUser(c, name, "Added user "+name, roles, func(users admin.Users) error {
		if _, err := users.Get(c.Ctx, name); err == nil {
			return fmt.Errorf("user %s already exists; change it with user role or user password", name)
		} else if !errors.Is(err, client.ErrNoNode) {
			return err
		}
		if err := users.Put(c.Ctx, name, roles...); err != nil || password.IsZero() {
			return err
		}
		return users.SetPassword(c.Ctx, name, password)
	})
}

func userToken(c *command.Call, user string) error {
	lifetime, ok, err := c.Duration("lifetime")
	if err != nil {
		return err
	}
	if !ok {
		lifetime = client.TokenLifetimeDefault
	}
	if token, ok := c.Values["revoke"]; ok {
		if c.Has("name") || c.Has("lifetime") || c.Has("output") {
			return c.Misuse("--revoke cannot be used with --name, --lifetime or --output")
		}
		return changeUser(c, user, "Revoked token "+token+" of "+user, nil, func(users admin.Users) error { return users.DeleteToken(c.Ctx, user, token) })
	}
	name := "default"
	if c.Has("name") {
		name = c.Values["name"]
	}
	users, err := usersFor(c, user)
	if err != nil {
		return err
	}
	var file *wholefile.File
	if path, ok := c.Values["output"]; ok { // create it first, so that no token is issued in vain
		if file, err = wholefile.Create(path); err != nil {
			return err
		}
		defer file.Discard()
	}
	token, err := users.NewToken(c.Ctx, user, name, lifetime)
	if err != nil {
		return err
	}
	if file == nil {
		return c.Print(&NewTokenRecord{user, name, token.Reveal()})
	}
	if _, err := fmt.Fprintln(file, token.Reveal()); err != nil {
		return err
	}
	return file.Finish()
}

// newPassword returns a user's new password. It reads --new-password-file or prompts twice.
func newPassword(c *command.Call, user string) (client.Secret, error) {
	if file, ok := c.Values[newPasswordOption.Long]; ok {
		return client.ReadSecret(file)
	}
	first, err := c.AskSecret("new password of " + user + ": ")
	if errors.Is(err, endpoint.ErrNoTerminal) {
		return first, c.Misuse("%v: name a file with --new-password-file", err)
	}
	if err != nil {
		return first, err
	}
	second, err := c.AskSecret("the same again: ")
	if err == nil && first != second {
		err = errors.New("the passwords do not match; nothing was changed")
	}
	return first, err
}
