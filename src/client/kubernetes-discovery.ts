// The responses with which an API server lists its groups and resources.

/** The response to `/apis`. */
export interface ApiGroupList {
  groups: { name: string; versions: { groupVersion: string }[] }[]
}

/** The response to `/api/v1` or `/apis/GROUP/VERSION`. */
export interface ApiResourceList {
  resources: { name: string; kind: string; namespaced: boolean; verbs: string[] }[]
}
