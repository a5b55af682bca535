package wire

// Rotation replaces the secret of one of the caller's tokens.
type Rotation struct {
	Name       string   // empty for the token that the caller logged in with
	Hash       [32]byte // SHA-256 of the new secret
	LifetimeMS int64
	GraceMS    int64 // how long the previous secret stays valid
}

func appendRotation(dst []byte, r *Rotation) []byte {
	dst = AppendBytes(AppendString(AppendArray(dst, 4), r.Name), r.Hash[:])
	return AppendInt(AppendInt(dst, r.LifetimeMS), r.GraceMS)
}

func decodeRotation(d *Decoder) (r Rotation) {
	f := d.Fields(4)
	if f.Next() {
		r.Name = d.String()
	}
	if f.Next() {
		hash := d.Bytes()
		if len(hash) == len(r.Hash) {
			copy(r.Hash[:], hash)
		} else if d.Err() == nil {
			d.Fail("a token hash must have 32 bytes")
		}
	}
	f.ints(&r.LifetimeMS, &r.GraceMS)
	f.End()
	return r
}
