import { withEtcd } from '../etcd/other-version.js'

await withEtcd('3.7')
