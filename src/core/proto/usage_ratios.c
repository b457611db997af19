#include "core/proto/usage_ratios.h"

#include <math.h>

#define SHOWN_AS_ZERO_US (0.05 * (double)CLOCK_HOUR)

static bool is_most(double part, double whole)
{
    return part > 0 && part >= whole / 2;
}

double usage_unmeasured_us(const struct usage_totals *u)
{
    double rest = u->held + u->outside - u->measured;
    return rest > 0 ? rest : 0;
}

double usage_busy_ratio(const struct usage_totals *u)
{
    return is_most(u->measured, u->held + u->outside) ? u->busy / u->measured : NAN;
}

/* Time without a process is idle even if it has no reading. `measured` includes unmanaged time. */
double usage_idle_ratio(const struct usage_totals *u)
{
    bool known = is_most(u->measured - u->outside, u->held) || is_most(u->idle, u->held);
    return known && u->seen > 0 ? u->idle / u->seen : NAN;
}

bool usage_idle_is_unknown(const struct usage_totals *u)
{
    return u->held > 0 && isnan(usage_idle_ratio(u)) && u->idle < SHOWN_AS_ZERO_US;
}

bool usage_busy_is_unknown(const struct usage_totals *u)
{
    return isnan(usage_busy_ratio(u)) && u->busy < SHOWN_AS_ZERO_US;
}
