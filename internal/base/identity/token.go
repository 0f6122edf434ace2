package identity

// TokenOwner returns the owner of the delegation token that the caller asks for: the principal in the request's two nullable
// fields, or else the caller.
func (c Caller) TokenOwner(principalType, name *string) Principal {
	if name == nil || *name == "" {
		return c.Principal
	}
	if principalType == nil {
		return Principal{Name: *name}
	}
	return Principal{Type: *principalType, Name: *name}
}
