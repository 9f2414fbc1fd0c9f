// Package driver is what the peers in Go share: it speaks the protocol of ../../README.md.
//
// A peer is a program in a folder beside this one, which hands Serve a way to connect.
package driver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// Client is one client of the library, whose locks all have one lease.
type Client interface {
	Lock(name string) Lock
}

// Lock is what a task keeps between two acquisitions.
type Lock interface {
	// Acquire waits as the library does, until the context ends.
	Acquire(context.Context) (Held, error)
}

// Held is one hold.
type Held interface {
	Release() error
	// Lost is closed when the library says that the lock is lost; nil if it never does.
	Lost() <-chan struct{}
}

// Connect makes a client for an address.
type Connect func(url string, lease time.Duration) (Client, error)

// Serve runs the peer that is built from a module.
func Serve(module string, connect Connect) {
	peer, url := os.Args[1], os.Args[2]
	client, err := connect(url, 30*time.Second)
	if err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
	fmt.Println("ready", peer, version(module))
	commands := bufio.NewScanner(os.Stdin)
	for commands.Scan() && commands.Text() != "quit" {
		if err := command(client, connect, url, commands); err != nil {
			fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", " "))
		}
	}
}

func command(client Client, connect Connect, url string, commands *bufio.Scanner) error {
	line := commands.Text()
	var name string
	var tasks, count, hold, until, lease int64
	if n, _ := fmt.Sscanf(line, "pairs %s %d %d", &name, &tasks, &count); n == 3 {
		return pairs(client, name, tasks, count)
	}
	if n, _ := fmt.Sscanf(line, "turns %s %d %d %d", &name, &tasks, &hold, &until); n == 4 {
		return turns(client, name, tasks, time.Duration(hold)*time.Microsecond, until)
	}
	if n, _ := fmt.Sscanf(line, "hold %s %d", &name, &lease); n == 2 {
		holder, err := connect(url, time.Duration(lease)*time.Millisecond)
		if err != nil {
			return err
		}
		return keep(holder, name, commands)
	}
	return errors.New("no command " + line)
}

func pairs(client Client, name string, tasks, count int64) error {
	locks := make([]Lock, tasks)
	for task := range locks {
		locks[task] = client.Lock(fmt.Sprintf("%s-%d", name, task))
	}
	began := now()
	err := together(tasks, func(task int64) error {
		// These shares add up to `count`.
		for range (count + task) / tasks {
			held, err := locks[task].Acquire(context.Background())
			if err != nil {
				return err
			}
			if err := held.Release(); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		fmt.Println("pairs", now()-began)
	}
	return err
}

func turns(client Client, name string, tasks int64, hold time.Duration, until int64) error {
	taken := make([][][3]int64, tasks)
	err := together(tasks, func(task int64) error {
		lock := client.Lock(name)
		for asked := now(); asked < until; asked = now() {
			// The timer ends the wait and not the hold, which may outlast it.
			waiting, giveUp := context.WithCancel(context.Background())
			timer := time.AfterFunc(time.Duration(until-asked), giveUp)
			held, err := lock.Acquire(waiting)
			timer.Stop()
			if err != nil {
				if waiting.Err() != nil {
					taken[task] = append(taken[task], [3]int64{asked, max(until, now()), now()})
					return nil
				}
				giveUp()
				return err
			}
			acquired := now()
			if acquired < until && hold > 0 {
				// time.Sleep can round up to whole milliseconds.
				left := syscall.NsecToTimespec(int64(float64(hold) * (0.5 + rand.Float64())))
				for syscall.Nanosleep(&left, &left) == syscall.EINTR {
				}
			}
			taken[task] = append(taken[task], [3]int64{asked, acquired, now()})
			err = held.Release()
			giveUp()
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	said := bufio.NewWriter(os.Stdout)
	for _, turns := range taken {
		for _, turn := range turns {
			fmt.Fprintln(said, "turn", turn[0], turn[1], turn[2])
		}
	}
	fmt.Fprintln(said, "done")
	return said.Flush()
}

func keep(client Client, name string, commands *bufio.Scanner) error {
	held, err := client.Lock(name).Acquire(context.Background())
	if err != nil {
		return err
	}
	fmt.Println("held", now())
	command := make(chan bool)
	go func() { command <- commands.Scan() && commands.Text() == "release" }()
	var release bool
	select {
	case <-held.Lost():
		fmt.Println("lost", now())
		release = <-command
	case release = <-command:
	}
	if !release {
		return errors.New("a held lock knows only release")
	}
	if err := held.Release(); err != nil {
		return err
	}
	fmt.Println("released", now())
	return nil
}

// together runs work in as many goroutines as there are tasks.
func together(tasks int64, work func(task int64) error) error {
	failures := make([]error, tasks)
	var running sync.WaitGroup
	for task := range tasks {
		running.Add(1)
		go func() {
			defer running.Done()
			failures[task] = work(task)
		}()
	}
	running.Wait()
	return errors.Join(failures...)
}

// now is CLOCK_MONOTONIC, which package time has and does not show.
func now() int64 {
	var now syscall.Timespec
	const monotonic = 1
	syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&now)), 0)
	return now.Nano()
}

func version(module string) string {
	if built, ok := debug.ReadBuildInfo(); ok {
		for _, dependency := range built.Deps {
			if dependency.Path == module {
				return dependency.Version
			}
		}
	}
	return "unknown"
}
