// Doctor rules for an unprotected haproxy statistics page.

import type { Rule, Site } from '../../analyzer.js'
import { createEdits } from '../../correction.js'
import { isLoopback } from '../../formats/url.js'
import { listApiBackends, listFrontendListeners } from '../api-backends.js'
import {
  findOwnLines,
  findSetting,
  getInheritanceChain,
  getProxyMode,
  isFrontend,
} from '../config.js'
import { haproxyReader } from '../parse.js'

const listApiConfigs = (site: Site) =>
  site.read(haproxyReader).filter(({ config }) => listApiBackends(config).length > 0)

const openAdmin: Rule = {
  id: 'haproxy/open-admin',
  title: 'Everybody in the network can switch API servers off in haproxy',
  explanation:
    '`stats admin if TRUE` without `stats auth` lets every visitor of the statistics page disable servers.',
  *check(site) {
    for (const { file, config } of listApiConfigs(site)) {
      for (const frontend of config.sections.filter(isFrontend)) {
        const [adminLine] = findOwnLines(frontend, 'stats', 'admin', 'if', 'TRUE')
        const accessControls = [
          ['stats', 'auth'],
          ['stats', 'http-request'],
          ['http-request'],
          ['tcp-request'],
        ]

        const isExposed = listFrontendListeners(frontend).some(
          ({ address }) => address && !isLoopback(address),
        )
        if (
          !adminLine ||
          !isExposed ||
          accessControls.some((prefix) => findSetting(frontend, ...prefix))
        ) {
          continue
        }

        yield {
          host: file.host,
          at: adminLine.at,
          message: `The statistics page of ${frontend.name} accepts commands without a password.`,
          consequence: 'Whoever reaches the port can take every API server out of service.',
          correction: createEdits(adminLine).remove(adminLine),
        }
      }
    }
  },
}

const commonPasswords =
  /^(admin|root|haproxy|stats?|pass(word|wd)?|p@ssw0rd|secret|test|changeme|qwerty|awesomepassword)?(\d{1,2}|1234?5?6?7?8?)?$/i

/** `credentials` is `USER:PASSWORD`. */
const isGuessable = (credentials: string): boolean => {
  const [user, password] = credentials.split(':')
  return password !== undefined && (password === user || commonPasswords.test(password))
}

const knownPassword: Rule = {
  id: 'haproxy/known-password',
  title: 'The statistics page of haproxy has a well-known password',
  explanation:
    'Guides print a password, and their readers keep it. The page shows the address and the state of every server, and with `stats admin` ' +
    'it can disable them. The rule reports a page on all addresses whose password is common, or the name of its user.',
  *check(site) {
    for (const { file, config } of listApiConfigs(site)) {
      const httpFrontends = config.sections.filter(
        (section) => isFrontend(section) && getProxyMode(section) === 'http',
      )

      for (const frontend of httpFrontends) {
        const authLine = getInheritanceChain(frontend)
          .flatMap((section) => findOwnLines(section, 'stats', 'auth'))
          .find(({ words }) => isGuessable(words[2] ?? ''))

        if (!authLine || !listFrontendListeners(frontend).some(({ address }) => address === '*')) {
          continue
        }

        yield {
          host: file.host,
          at: authLine.at,
          message: `The statistics page of ${frontend.name} listens on all addresses, and its password is easy to guess.`,
          consequence: `Whoever reaches the port ${findSetting(frontend, 'stats', 'admin') ? 'can take every API server out of service' : 'sees all servers and their state'}.`,
          correction: [
            '# Replace it with the output of `openssl rand -hex 16`, here and in your monitoring. Or bind the page to 127.0.0.1.',
          ],
        }
      }
    }
  },
}

export const statisticsRules = [openAdmin, knownPassword]
