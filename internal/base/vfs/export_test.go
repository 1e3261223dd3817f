package vfs

const ProbeEvery = probeEvery
