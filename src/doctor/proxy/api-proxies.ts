import type { Site, SourceFile } from '../analyzer.js'
import { listApiBackends } from '../haproxy/api-backends.js'
import { haproxyReader } from '../haproxy/parse.js'
import { listApiStreamRoutes } from '../nginx/api-streams.js'
import { nginxReader } from '../nginx/parse.js'
import { openSite } from '../site.js'
import type { ApiProxy } from './summary.js'

/** Every haproxy and nginx that serves the Kubernetes API, with its main file. */
export const listApiProxies = (site: Site): { file: SourceFile; proxy: ApiProxy }[] =>
  [
    ...site
      .read(haproxyReader)
      .map(({ file, config }) => ({ file, backends: listApiBackends(config) })),
    ...site
      .read(nginxReader)
      .map(({ file, config }) => ({ file, backends: listApiStreamRoutes(config) })),
  ].flatMap(({ file, backends }) => backends.map(({ summary }) => ({ file, proxy: summary })))

/** Like `listApiProxies`, for the files of one host. */
export const readApiProxies = (files: readonly { path: string; text: string }[]): ApiProxy[] =>
  listApiProxies(openSite({ hosts: [{ name: '', files: [...files] }], unexamined: [] })).map(
    ({ proxy }) => proxy,
  )
