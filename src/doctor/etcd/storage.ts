import { firstConfirm } from '../correction.js'
import { written } from '../formats/command-line.js'
import { linesOf, placeOfSetting } from '../formats/setting.js'
import type { Rule, SourceFile } from '../program.js'
import { membersOf, valueIn } from './member.js'

/** The type of the file system that holds a directory, according to an fstab. */
const findFileSystemType = (fstab: SourceFile, directory: string): string | undefined =>
  linesOf(fstab)
    .map((line) => line.trim().split(/\s+/))
    .flatMap(([source = '', mountPoint, type]) =>
      mountPoint && !source.startsWith('#')
        ? { mountPoint: mountPoint.replace(/\/?$/, '/'), type }
        : [],
    )
    .filter(({ mountPoint }) => `${directory}/`.startsWith(mountPoint))
    .sort((a, b) => b.mountPoint.length - a.mountPoint.length)[0]?.type

export const networkDisk: Rule = {
  id: 'etcd/network-disk',
  title: 'The etcd data directory is on a file server',
  explanation: `etcd replicates its data itself, and waits for its disk at every write. A file server adds delay, and a component that all members
may depend on. Use a local disk. doctor sees this only if the fstab of the host is among the files.`,
  *check(site) {
    for (const member of membersOf(site)) {
      const setting = member.flags.get('data-dir')
      const directory = valueIn(member, 'data-dir')
      const files =
        site.discovery.hosts.find(({ name }) => name === (member.file.host ?? ''))?.files ?? []
      const fstab = files.find(({ path }) => /(^|\/)fstab$/.test(path))
      const type = fstab && directory && findFileSystemType(fstab, directory)
      if (!setting || !type || !/^(nfs4?|cifs|smb3|ceph|(fuse\.)?(glusterfs|sshfs))$/.test(type)) {
        continue
      }

      yield {
        ...placeOfSetting(setting),
        message: `${directory} is on a file system of the type ${type}.`,
        consequence: 'If the file server is slow or down, so is every member that uses it.',
        correction: [
          firstConfirm(
            'ls FOLDER/member',
            'finds the data, after you have stopped the member and moved it to a local disk',
            'the member starts empty',
          ),
          written(member, 'data-dir', 'FOLDER'),
        ],
      }
    }
  },
}
