// HTTP agents that connect with `connectTcp`. Like Node's own, they keep connections for 5 s.

import * as http from 'node:http'
import * as https from 'node:https'
import type { Duplex } from 'node:stream'
import { connectTcp } from '../base/connect-tcp.js'

/** Node does not pass the `signal` of a request to its agent. */
type AgentOptions = https.RequestOptions & { connectSignal?: AbortSignal }
type OnConnection = (error: Error | null, socket: Duplex) => void

const openConnection = (
  { host, port, connectSignal }: AgentOptions,
  wrap: (socket: Duplex) => Duplex,
  done: OnConnection,
): undefined => {
  connectTcp(String(host), Number(port), { signal: connectSignal })
    .then(wrap)
    .then((socket) => done(null, socket), done as (error: Error) => void)
}

class PlainAgent extends http.Agent {
  override createConnection(options: AgentOptions, done: OnConnection): undefined {
    openConnection(options, (socket) => socket, done)
  }
}

class TlsAgent extends https.Agent {
  override createConnection(options: AgentOptions, done: OnConnection): undefined {
    const startTls = (socket: Duplex): Duplex =>
      super.createConnection({ ...options, socket } as AgentOptions) as Duplex

    openConnection(options, startTls, done)
  }
}

const plainAgent = new PlainAgent({ keepAlive: true, timeout: 5000 })
const tlsAgent = new TlsAgent({ keepAlive: true, timeout: 5000 })

/** The options of a request that connects to this server or proxy. */
export const getAgentOptions = ({ protocol }: URL, signal: AbortSignal): AgentOptions => ({
  agent: protocol === 'https:' ? tlsAgent : plainAgent,
  connectSignal: signal,
})
