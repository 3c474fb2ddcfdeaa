import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  formatNameList,
} from './check.js'

/** Verifies that the endpoint's DNS name resolves, and that all its addresses serve the API. */
const endpointNameCheck = defineCheck({
  id: 'endpoint/name',
  description: 'the server in the kubeconfig leads to the API',
  needs: ['endpoint-name'],
  isAdvisory: true,
  applies: ({ endpoint }) => endpoint.name !== undefined,
  evaluate: ({ endpoint: { name = '' } }, _observed, { endpointName: lookup }) => {
    if (lookup?.isLab) {
      return checkPassed(`a lab uses a relay on this computer, so ${name} was not resolved`)
    }

    const details = { severity: 'warning' as const, data: { name } }
    if (lookup?.error) {
      return checkFailed(
        'endpoint-name-leads-elsewhere',
        `${name} does not resolve: ${lookup.error}`,
        details,
      )
    }

    if (!lookup?.addresses.length) return checkUnknown(`${name} was not resolved`)

    const failedAddresses = lookup.addresses
      .filter(({ fault }) => fault !== '')
      .map(({ address, fault }) => `${address} (${fault})`)
    if (failedAddresses.length > 0) {
      return checkFailed(
        'endpoint-name-leads-elsewhere',
        `${name} leads to ${formatNameList(failedAddresses)}`,
        details,
      )
    }

    return checkPassed(
      `${name} leads to ${formatNameList(lookup.addresses.map(({ address }) => address))}`,
    )
  },
})

export const endpointNameChecks: readonly Check[] = [endpointNameCheck]
