import type { Program } from '../program.js'
import { componentRules } from './components.js'
import { endpointRules } from './endpoint.js'
import { kubeVipRules } from './kube-vip.js'
import { kubernetesReader } from './reader.js'

export const kubernetes: Program = { ...kubernetesReader, rules: [...componentRules, ...endpointRules, ...kubeVipRules] }
