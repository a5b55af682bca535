package bulk

const (
	BaseUnknown   = baseUnknown
	MissedMax     = missedMax
	NoticeEvery   = noticeEvery
	RestMax       = restMax
	UploadRateMin = uploadRateMin
)

var Horizon = horizon
