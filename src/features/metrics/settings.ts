import { z } from 'zod'
import { password, text } from '../../model/settings/field-types.js'

export const defaultStatsUser = 'stats'

export const metricsSettings = {
  metrics: z
    .strictObject({
      enabled: z.boolean().meta({
        description:
          'Whether Prometheus can scrape API servers, etcd members, haproxy and machines.',
      }),
      statsPage: z
        .strictObject({
          user: text('Login of the page.', { default: defaultStatsUser })
            .regex(/^[\w.@-]+$/, 'a name of letters, digits and ._@-')
            .optional(),
          password: password('Password of the page.'),
        })
        .meta({
          description:
            'The read-only statistics page of haproxy, at http://ADDRESS:8405/stats; absent = none.',
        })
        .optional(),
    })
    .meta({ description: 'Metrics at the address of each machine; absent = none.' })
    .optional(),
}
