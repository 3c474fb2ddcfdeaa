import { withEtcd } from '../../support/lab/other-etcd-version.js'

await withEtcd('3.7')
