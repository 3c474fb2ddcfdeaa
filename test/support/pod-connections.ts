// Stands in for guest/observe/pod-connections.sh, on machines that run no pods.

import { readParameters } from './scale/shell-words.js'

const header = '# guest/observe/pod-connections.sh\n'

export const isConnectionTest = (script: string): boolean => script.startsWith(header)

/** `respond` returns the body that a host sends, or the reason why the request fails. */
export const listConnectionResults = (
  targets: string,
  respond: (host: string) => string | Error,
): string[] =>
  targets.split(' ').map((url) => {
    const response = respond(new URL(url).hostname.replace(/[[\]]/g, ''))
    return response instanceof Error ? `${url} failed ${response.message}` : `${url} ok ${response}`
  })

export const answerConnectionTest = (
  script: string,
  respond: (host: string) => string | Error,
): string =>
  `${listConnectionResults(readParameters(script, header.length).targets, respond).join('\n')}\n`
