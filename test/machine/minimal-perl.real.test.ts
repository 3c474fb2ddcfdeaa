import { readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { findBundle } from '../../src/bundle/ready.js'
import { defaults } from '../../src/config/defaults.js'
import { guestFile, packageFile } from '../../src/package.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const rootfs = (await findBundle({ kubernetesVersion: defaults.kubernetesVersion }))?.rootfs

const perlScripts = readdirSync(packageFile('guest'), { recursive: true, encoding: 'utf8' }).filter(
  (path) => path.endsWith('.pl'),
)

it.skipIf(!rootfs || !mayUnshare())(
  'every Perl script needs only the modules of a minimal Debian',
  async () => {
    const files = Object.fromEntries(perlScripts.map((path) => [`/guest/${path}`, guestFile(path)]))
    const script = `rm -r /usr/lib/*/perl /usr/share/perl; for file in ${Object.keys(files).join(' ')}; do perl -c $file; done 2>&1 | grep -v 'syntax OK'; perl /guest/preflight/latency.pl /tmp`

    expect((await runInSandbox(rootfs, files, ['/bin/sh', '-c', script])).output).toMatch(
      /^latency [1-9]\d*\n$/,
    )
  },
)
