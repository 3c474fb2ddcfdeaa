import type { Analyzer } from '../analyzer.js'
import { definePastedRule } from '../pasted-rule.js'
import { noApiBackendReason } from '../proxy/recognise-api.js'
import { serverListRules } from '../proxy/server-list.js'
import { listApiStreamRoutes } from './api-streams.js'
import { nginxReader } from './parse.js'
import { nginxRules } from './rules.js'

export const nginxAnalyzer: Analyzer = {
  ...nginxReader,
  rules: [
    ...nginxRules,
    definePastedRule(nginxReader),
    ...serverListRules({
      program: 'nginx',
      proxies: (site) =>
        site
          .read(nginxReader)
          .flatMap(({ file, config }) =>
            listApiStreamRoutes(config).map(({ summary }) => ({ file, proxy: summary })),
          ),
      serverLine: (_name, endpoint, { options = '' }) => `server ${endpoint}${options};`,
    }),
  ],
  *gaps(site) {
    for (const { file, config } of site.read(nginxReader)) {
      const routes = listApiStreamRoutes(config)
      if (routes.length === 0 && config.refusals.length === 0) {
        yield { file, reason: noApiBackendReason }
      }

      const isIncomplete = routes.some(
        ({ server, upstream }) => server?.block.incomplete || upstream?.block.incomplete,
      )
      if (isIncomplete) {
        yield { file, reason: 'a template or a missing file hides settings for the API' }
      }
    }
  },
}
