// The statuses that a kubelet reports for a pod. `time` is when the state began.

const buildStatus = (pod, phase: string, time: string, container) => {
  const ready = container.ready ?? false
  const toCondition = (type: string, holds: boolean) => ({
    type,
    status: holds ? 'True' : 'False',
    lastTransitionTime: time,
  })

  return {
    phase,
    startTime: pod.status?.startTime ?? time,
    conditions: [
      toCondition('PodScheduled', true),
      toCondition('PodReadyToStartContainers', true),
      toCondition('Initialized', true),
      toCondition('ContainersReady', ready),
      toCondition('Ready', ready),
    ],
    containerStatuses: pod.spec.containers.map(({ name, image }) => ({
      name,
      image,
      imageID: '',
      restartCount: 0,
      ...container,
      ready,
    })),
  }
}

export const running = (pod, time: string, containerID: string, ready: boolean) =>
  buildStatus(pod, 'Running', time, { containerID, ready, state: { running: { startedAt: time } } })

export const waiting = (pod, time: string, reason: string, message?: string) => {
  const phase = pod.status?.phase === 'Running' ? 'Running' : 'Pending'
  return buildStatus(pod, phase, time, { state: { waiting: { reason, message } } })
}

export const crashing = (pod, time: string, restartCount: number) =>
  buildStatus(pod, 'Running', time, {
    restartCount,
    state: { waiting: { reason: 'CrashLoopBackOff', message: 'back-off restarting container' } },
    lastState: { terminated: { exitCode: 1, reason: 'Error', finishedAt: time } },
  })

export const exited = (pod, time: string, exitCode: number) => {
  const [phase, reason] = exitCode === 0 ? ['Succeeded', 'Completed'] : ['Failed', 'Error']
  const terminated = { exitCode, reason, finishedAt: time }
  return buildStatus(pod, phase, time, { state: { terminated } })
}
