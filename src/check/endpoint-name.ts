import { type Check, checkFailed, checkPassed, checkUnknown, defineCheck, listed } from './claim.js'

const leads = defineCheck({
  id: 'endpoint/name',
  claim: 'the server in the kubeconfig leads to the API',
  needs: ['endpoint-name'],
  advice: true,
  applies: ({ endpoint }) => endpoint.name !== undefined,
  judge: ({ endpoint: { name = '' } }, _observed, { endpointName: seen }) => {
    if (seen?.isLab) {
      return checkPassed(`a lab uses a relay on this computer, so ${name} was not resolved`)
    }

    const details = { severity: 'warning' as const, data: { name } }
    if (seen?.error) {
      return checkFailed(
        'endpoint-name-leads-elsewhere',
        `${name} does not resolve: ${seen.error}`,
        details,
      )
    }

    if (!seen?.addresses.length) return checkUnknown(`${name} was not resolved`)

    const faults = seen.addresses.flatMap(({ address, fault }) =>
      fault === '' ? [] : [`${address} (${fault})`],
    )
    if (faults.length > 0) {
      return checkFailed(
        'endpoint-name-leads-elsewhere',
        `${name} leads to ${listed(faults)}`,
        details,
      )
    }

    return checkPassed(`${name} leads to ${listed(seen.addresses.map(({ address }) => address))}`)
  },
})

export const endpointNameChecks: readonly Check[] = [leads]
