import type { Program } from '../program.js'
import { serverListRules } from '../proxy/server-list.js'
import { apiRoutesOf } from './api-streams.js'
import { nginxReader } from './parse.js'
import { nginxRules } from './rules.js'

export const nginx: Program = {
  ...nginxReader,
  rules: [
    ...nginxRules,
    ...serverListRules({
      program: 'nginx',
      proxies: (site) =>
        site.read(nginxReader).flatMap(({ file, config }) => apiRoutesOf(config).map(({ summary }) => ({ file, proxy: summary }))),
      serverLine: (_name, endpoint) => `server ${endpoint};`,
    }),
  ],
}
