// Command web serves HTTP on a free port and registers itself, so that others find it. With the argument "call" it asks an instance.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Dial(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	registry := recipes.NewRegistry(c, "/services")
	if len(os.Args) > 1 && os.Args[1] == "call" {
		answer, err := call(ctx, registry)
		if err != nil {
			log.Print(err)
		}
		fmt.Println(answer)
		return
	}
	if err := serve(ctx, registry, os.Stdout); err != nil {
		log.Print(err)
	}
}

// serve registers an instance when its port is open, and removes it before the port is closed.
func serve(ctx context.Context, registry *recipes.Registry, out io.Writer) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // callers on other machines need an address that they reach
	if err != nil {
		return err
	}
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "hello from %s", listener.Addr())
	})}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()

	address := listener.Addr().String()
	instance, err := registry.Register(ctx, recipes.Service{Name: "web", ID: address, Address: address})
	if err == nil {
		fmt.Fprintln(out, "serving at", address)
		<-ctx.Done()
		err = instance.Close(ctx) // callers go elsewhere from now on
	}
	server.Shutdown(context.WithoutCancel(ctx))
	<-served
	return err
}

// call asks one instance. A program that calls often keeps the result of Watch.
func call(ctx context.Context, registry *recipes.Registry) (string, error) {
	web, err := registry.Watch(ctx, "web")
	if err != nil {
		return "", err
	}
	defer web.Close()
	instance, err := web.Choose(recipes.RoundRobin())
	if err != nil {
		return "", err
	}
	response, err := http.Get("http://" + instance.Address)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
