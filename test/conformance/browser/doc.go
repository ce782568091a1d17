// Package browser tests the playground and the cluster console in a real browser, as a user would. It is a separate
// module, so that users of Balsa do not download the browser driver.
package browser
