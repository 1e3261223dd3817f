package client

import "testing"

func TestEmptyTenantInAProfile(t *testing.T) {
	if err := rejectEmptyInProfiles([]byte("profiles: {prod: {user: root, tenant: }}")); err == nil {
		t.Error("a profile with an empty tenant is accepted")
	}
}
