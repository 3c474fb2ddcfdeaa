import { apiBackendsOf } from '../haproxy/api-backends.js'
import { haproxyReader } from '../haproxy/parse.js'
import { apiRoutesOf } from '../nginx/api-streams.js'
import { nginxReader } from '../nginx/parse.js'
import type { Site, SourceFile } from '../program.js'
import { openSite } from '../site.js'
import type { ApiProxy } from './summary.js'

/** Every haproxy and nginx that serves the Kubernetes API, with its main file. */
export const apiProxiesIn = (site: Site): { file: SourceFile; proxy: ApiProxy }[] =>
  [
    ...site
      .read(haproxyReader)
      .map(({ file, config }) => ({ file, backends: apiBackendsOf(config) })),
    ...site.read(nginxReader).map(({ file, config }) => ({ file, backends: apiRoutesOf(config) })),
  ].flatMap(({ file, backends }) => backends.map(({ summary }) => ({ file, proxy: summary })))

/** Like `listApiProxies`, for the files of one host. */
export const apiProxiesOf = (files: readonly { path: string; text: string }[]): ApiProxy[] =>
  apiProxiesIn(openSite({ hosts: [{ name: '', files: [...files] }], unexamined: [] })).map(
    ({ proxy }) => proxy,
  )
