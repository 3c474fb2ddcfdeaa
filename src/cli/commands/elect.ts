import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'
import { lockFlags, parseLockFlags } from '../elect-flags.js'

export const elect = defineCommand({
  path: 'elect',
  summary: 'Run a command on one machine at a time, with automatic failover',
  about:
    'Start the same command on every machine. The machine that gets the lock runs COMMAND. If it fails, hangs or loses its connection, another machine takes over. quorate stops COMMAND before the lock can move. QUORATE_FENCING_TOKEN contains a number that grows with every takeover. Storage that COMMAND writes to should reject older numbers, because a machine that was suspended can continue with an old lock for a moment. Without --keep, quorate exits with the exit status of COMMAND: 128 + number after a signal.',
  arguments: [
    {
      name: 'command',
      about: 'COMMAND and its arguments, after --',
      required: true,
      variadic: true,
      completes: 'command',
    },
  ],
  flags: [
    ...lockFlags,
    {
      flags: '--ttl <duration>',
      about: 'Lease duration: if the active machine fails, another takes over after this time',
      default: '5s',
    },
    {
      flags: '--grace <duration>',
      about:
        'Time from SIGTERM to SIGKILL when the lease expires (default: a quarter of the lease)',
    },
    {
      flags: '--stop-timeout <duration>',
      about: 'Time from SIGTERM to SIGKILL on a normal stop; the lock stays held',
      default: '60s',
    },
    {
      flags: '--identity <name>',
      about: 'Name of this machine in the lock (default: host name, pid and a random suffix)',
    },
    {
      flags: '--keep',
      about: 'When COMMAND exits, take part in the election again instead of exiting',
    },
    { flags: '--on-elected <shell>', about: 'Run when this machine becomes active' },
    {
      flags: '--on-lost <shell>',
      about: 'Run after COMMAND has stopped, before the lock is released',
    },
    { flags: '--on-change <shell>', about: 'Run on every machine when the active machine changes' },
    { flags: '--status-file <file>', about: 'Write the current state to this file, as JSON' },
    {
      flags: '--log <format>',
      about: 'Log format on stderr: text, json',
      choices: ['text', 'json'],
      default: 'text',
    },
  ],
  examples: [
    {
      run: 'quorate elect --lock web --etcd https://10.0.0.21:2379 --cacert ca.crt -- web-daemon',
      comment: 'run web-daemon on one of several machines; list all etcd members',
    },
    {
      run: 'quorate elect --lock mailer --kubeconfig kube.conf --namespace mail --ttl 15s -- mailer',
      comment: 'use a Kubernetes Lease',
    },
    {
      run: 'quorate elect --lock backup --etcd http://127.0.0.1:2379 --keep -- backup --once',
      comment: 'continue after COMMAND has finished',
    },
  ],
  changes: 'One key in etcd or one Kubernetes Lease, and whatever COMMAND changes.',
  exits: [0, 1],
  passThrough: true,
  run: async (input, context) => {
    if (process.platform !== 'linux') {
      throw problemError('linux-required', { what: 'quorate elect' })
    }

    const [
      { elect },
      { resolveElectedCommand, createElectionCandidate, openLock },
      { calculateElectTiming, parseDurationMs },
      { describeElectEvent },
      { constants },
    ] = await Promise.all([
      import('../../elect/elector.js'),
      import('../../elect/open-lock.js'),
      import('../../elect/timing.js'),
      import('../draw/elect.js'),
      import('node:os'),
    ])

    const { flags } = input
    const getStringFlag = (name: string) =>
      typeof flags[name] === 'string' ? flags[name] : undefined
    const candidate = createElectionCandidate(getStringFlag('identity'))
    const ttlMs = parseDurationMs(String(flags.ttl), '--ttl')
    const graceMs =
      getStringFlag('grace') === undefined
        ? undefined
        : parseDurationMs(String(flags.grace), '--grace')

    // Validate the timing and the command before the election starts.
    calculateElectTiming(ttlMs, graceMs)
    resolveElectedCommand(input.args[0] ?? '', context.env, context.cwd)

    const location = parseLockFlags(flags)
    const lock = openLock(location, candidate, ttlMs, context.env)

    // quorate handles Ctrl-C, because COMMAND runs in its own session and does not receive it.
    const stop = new AbortController()
    const onStop = () => stop.abort()
    if (context.signal.aborted) onStop()
    context.signal.addEventListener('abort', onStop, { once: true })
    process.on('SIGINT', onStop)

    const hooks = {
      'on-elected': getStringFlag('onElected'),
      'on-lost': getStringFlag('onLost'),
      'on-change': getStringFlag('onChange'),
    }
    const statusFile = getStringFlag('statusFile')

    try {
      const exit = await elect({
        lock,
        name: location.name,
        claimant: candidate,
        ttlMs,
        ...(graceMs === undefined ? {} : { graceMs }),
        stopTimeoutMs: parseDurationMs(String(flags.stopTimeout), '--stop-timeout'),
        command: input.args,
        env: { ...context.env },
        keep: flags.keep === true,
        hooks: Object.fromEntries(
          Object.entries(hooks).filter(([, command]) => command !== undefined),
        ),
        ...(statusFile ? { statusFile } : {}),
        signal: stop.signal,
        emit: (event) => {
          if (flags.log === 'json') {
            context.err.write(
              `${JSON.stringify({ time: new Date().toISOString(), lock: location.name, ...event })}\n`,
            )
          } else if (!context.quiet) {
            context.err.write(`elect ${location.name}: ${describeElectEvent(event)}\n`)
          }
        },
      })

      // The stop was requested, so this is a success, whatever exit status COMMAND has after
      // SIGTERM.
      if (!exit || stop.signal.aborted) return 0
      if (exit.signal) return 128 + (constants.signals[exit.signal] ?? 0)

      return exit.code ?? 1
    } finally {
      process.off('SIGINT', onStop)
      context.signal.removeEventListener('abort', onStop)
    }
  },
})
