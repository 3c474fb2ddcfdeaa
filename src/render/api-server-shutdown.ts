/**
 * Seconds for running requests after the API server has announced its shutdown. With less, kubelet
 * may kill it while it still closes connections.
 */
export const drainSeconds = 65

/**
 * Time in which an API server that shuts down ends its watches, in small groups. By default, it
 * waits for all watches, including those of its own informers, until the time for running requests
 * is over: a clean stop would take more than a minute.
 */
export const watchDrain = '5s'
