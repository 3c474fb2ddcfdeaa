// What the checks know about a pod. They must not use the definitions of the code that they check.

import type { Workload } from './scenario.js'

export const findCondition = ({ status }, type: string) =>
  status?.conditions?.find((condition) => condition.type === type)

export const isTerminating = ({ metadata }): boolean => metadata.deletionTimestamp !== undefined

export const isServing = (pod): boolean =>
  findCondition(pod, 'Ready')?.status === 'True' && !isTerminating(pod)

export const isUnschedulable = (pod): boolean =>
  findCondition(pod, 'PodScheduled')?.reason === 'Unschedulable'

export const getContainerId = ({ status }): string => status.containerStatuses?.[0].containerID

export const selectPods = (pods: Iterable<unknown>, { name }: Workload) =>
  [...pods].filter(({ metadata }) => metadata.labels?.app === name)
