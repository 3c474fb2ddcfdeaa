// Finds the Secrets in which a chart has generated a value, such as a password. Installing the
// chart again generates another one, which does not open the data that the first one protects.

import type { Secret } from '../../../client/kubernetes-config.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { ReleaseSource } from '../client.js'

/** The template functions of Helm that return something else each time. */
const randomFunction = /\b(rand[A-Z]\w*|gen[A-Z]\w*|uuidv4|shuffle|encryptAES)\b/

const splitIntoWords = (text: string): string[] => text.match(/[\p{L}\p{N}\uFFFD]+/gu) ?? []

const isPem = (value: string): boolean => value.trimStart().startsWith('-----BEGIN ')

/** A new certificate with a new key does what the previous one did, so neither is included. */
const listValues = ({ data = {} }: Secret): [key: string, value: string][] => {
  const values = Object.entries(data).map(([key, encoded]): [string, string] => [
    key,
    Buffer.from(encoded, 'base64').toString(),
  ])

  const hasCertificate = values.some(([, value]) => value.includes('-----BEGIN CERTIFICATE-----'))
  return hasCertificate ? values.filter(([, value]) => !isPem(value)) : values
}

/**
 * Returns a function that lists the keys of a live Secret with a generated value. A value counts
 * as generated if the chart can be random, and it has a word that is in none of the sources.
 */
export const createGeneratedKeysFinder = (
  sources: readonly ReleaseSource[],
): ((object: KubernetesObject) => string[]) => {
  const mayBeRandom = sources.some(
    ({ templates, inputs, hasSubcharts }) =>
      hasSubcharts || [...templates, ...inputs].some((text) => randomFunction.test(text)),
  )
  if (!mayBeRandom) return () => []

  const texts = sources.flatMap(({ templates, inputs }) => [...templates, ...inputs])
  const knownWords = new Set(texts.flatMap(splitIntoWords))

  // A chart can copy a value that is already encoded into `data`.
  const isKnown = (value: string): boolean =>
    [value, Buffer.from(value).toString('base64')].some((text) =>
      splitIntoWords(text).every((word) => knownWords.has(word)),
    )

  return (object) => {
    if (object.apiVersion !== 'v1' || object.kind !== 'Secret') return []

    return listValues(object)
      .filter(([, value]) => !isKnown(value))
      .map(([key]) => key)
  }
}
