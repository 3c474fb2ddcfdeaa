import type { Rule, SourceFile } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { formatSetting } from '../formats/command-line.js'
import { getSourceLines, locateSetting } from '../formats/setting.js'
import { getMemberValue, listConfiguredMembers } from './member.js'

/** The type of the file system that holds a directory, according to an fstab. */
const findFileSystemType = (fstab: SourceFile, directory: string): string | undefined =>
  getSourceLines(fstab)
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
    for (const member of listConfiguredMembers(site)) {
      const setting = member.flags.get('data-dir')
      const directory = getMemberValue(member, 'data-dir')
      const files =
        site.discovery.hosts.find(({ name }) => name === (member.file.host ?? ''))?.files ?? []
      const fstab = files.find(({ path }) => /(^|\/)fstab$/.test(path))
      const type = fstab && directory && findFileSystemType(fstab, directory)
      if (!setting || !type || !/^(nfs4?|cifs|smb3|ceph|(fuse\.)?(glusterfs|sshfs))$/.test(type)) {
        continue
      }

      yield {
        ...locateSetting(setting),
        message: `${directory} is on a file system of the type ${type}.`,
        consequence: 'If the file server is slow or down, so is every member that uses it.',
        correction: [
          confirmFirst(
            'ls FOLDER/member',
            'finds the data, after you have stopped the member and moved it to a local disk',
            'the member starts empty',
          ),
          formatSetting(member, 'data-dir', 'FOLDER'),
        ],
      }
    }
  },
}
