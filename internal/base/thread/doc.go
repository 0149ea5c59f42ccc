// Package thread keeps calls that may hang in a file system away from the process's first thread. Linux
// gives a signal to that thread even while it hangs, and the process would then never see SIGTERM.
package thread
