// Doctor rules for the systemd units of etcd, the Kubernetes components and haproxy.

import { findNearestWord } from '../../base/nearest-word.js'
import { type Analyzer, locateLine, type Rule } from '../analyzer.js'
import { createEdits } from '../correction.js'
import { getSourceLines, locateSetting } from '../formats/setting.js'
import { limits } from '../limits.js'
import { definePastedRule } from '../pasted-rule.js'
import { brokenContinuation, clusterBinaries, listUnitValues, systemdReader } from './reader.js'

const lostFlags: Rule = {
  id: 'systemd/lost-flags',
  title: 'Flags are not a part of the command',
  explanation: `A command continues on the next line only if the backslash is the last character. After a missing backslash, a space behind
it or an empty line, systemd ignores the remaining flags and only logs a warning.`,
  *check(site) {
    for (const { config } of site.read(systemdReader)) {
      for (const lostLine of config.lost.slice(0, limits.lostFlags)) {
        if (!config.start || !clusterBinaries.includes(config.start.program)) continue

        const lines = getSourceLines(lostLine.file)
        const previousIndex = lines
          .slice(0, lostLine.line - 1)
          .findLastIndex((line) => !/^\s*([#;]|$)/.test(line))
        const text = lines[previousIndex] ?? ''
        const hasEmptyLine = text.endsWith('\\')

        yield {
          ...locateLine(lostLine.file, previousIndex + 1),
          message: `${hasEmptyLine ? 'An empty line follows this one' : 'This line does not end with a backslash'}, so systemd ignores the flags from line ${lostLine.line} on.`,
          consequence: `${config.start.program} cannot start with the settings of this file.`,
          harm: 'cannot-start',
          correction: [
            hasEmptyLine
              ? '# Remove the empty line.'
              : `${text.trim().replace(brokenContinuation, '').trimEnd()} \\`,
          ],
        }
      }
    }
  },
}

const noRestart: Rule = {
  id: 'systemd/no-restart',
  title: 'A cluster component is not restarted',
  explanation: `Without Restart=, systemd leaves a service stopped after a crash. kube-controller-manager and kube-scheduler also exit on
purpose when they lose their lease. Other machines hide the loss, until the last one fails too.`,
  *check(site) {
    for (const { config } of site.read(systemdReader)) {
      const { start, isDropIn } = config
      // Skip oneshot units, for which systemd restricts Restart=, and templates that may hide it.
      if (
        listUnitValues(config, 'Type').at(-1)?.value === 'oneshot' ||
        start?.file.origin?.hiddenFrom
      ) {
        continue
      }

      const restart = listUnitValues(config, 'Restart').at(-1)
      if (!start || isDropIn || !clusterBinaries.includes(start.program)) continue
      if (restart && !/^(no|on-success)$/.test(restart.value)) continue

      const findingLine = locateLine((restart ?? start).file, (restart ?? start).line)
      const policy = restart?.value === 'on-success' ? 'always' : 'on-failure'
      const restartDelay = listUnitValues(config, 'RestartSec').length > 0 ? [] : ['RestartSec=1']

      yield {
        ...findingLine,
        message: `systemd does not restart ${start.program} after a failure.`,
        consequence: `If ${start.program} crashes, it stays down on this machine until somebody logs in.`,
        correction: createEdits(findingLine)[restart ? 'replace' : 'addBefore'](
          findingLine,
          `Restart=${policy}`,
          ...restartDelay,
        ),
      }
    }
  },
}

const misspeltBinary: Rule = {
  id: 'systemd/misspelt-program',
  title: 'The name of a binary is misspelt',
  explanation: `The unit starts a binary whose name differs in one or two letters from that of a control plane component. This is only a
warning, because the file on the machine can have the same name.`,
  *check(site) {
    for (const { config } of site.read(systemdReader)) {
      const binary = config.start?.program ?? ''
      const suggestion = /^kube[a-z-]{8,24}$/.test(binary)
        ? findNearestWord(binary, clusterBinaries)
        : undefined
      if (
        !config.start ||
        !suggestion ||
        suggestion === binary ||
        Math.abs(suggestion.length - binary.length) > 1
      ) {
        continue
      }

      yield {
        ...locateSetting(config.start),
        message: `The unit starts ${binary}, which is not a Kubernetes binary.`,
        consequence: 'Unless a file has this name, the unit fails at every start.',
        correction: [`# Replace ${binary} with ${suggestion}.`],
      }
    }
  },
}

export const systemdAnalyzer: Analyzer = {
  ...systemdReader,
  rules: [lostFlags, noRestart, misspeltBinary, definePastedRule(systemdReader)],
}
